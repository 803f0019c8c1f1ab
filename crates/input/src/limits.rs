//! The limits that keep a file from exhausting memory. `docs/reference/file-syntax.md` lists them for users.

const MIB: usize = 1 << 20;

/// The deepest nesting of mappings and lists.
///
/// JSON is scanned without recursion, so its depth is checked only by the readers that recurse.
pub const MAX_DEPTH: usize = 128;

/// The most keys in one mapping.
pub const MAX_KEYS: usize = 1_000_000;

/// The size limits of one kind of file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// The largest file, in bytes.
    pub file_bytes: usize,
    /// The most bytes, as JSON, that all YAML anchors and aliases together may copy.
    pub alias_bytes: usize,
}

impl Limits {
    /// Kubernetes manifests, which may also arrive in a dashboard request.
    pub const MANIFEST: Self = Self { file_bytes: MIB, alias_bytes: 2 * MIB };
    /// Configuration files, catalogues and other small files.
    pub const SETTINGS: Self = Self { file_bytes: 16 * MIB, alias_bytes: 16 * MIB };
    /// Bare-metal inventories: 2,600 bytes for each of 100,000 machines.
    pub const INVENTORY: Self = Self { file_bytes: 256 * MIB, alias_bytes: 256 * MIB };
    /// Saved fleets and scenarios: 4,200 bytes for each of 500,000 machines.
    pub const FLEET: Self = Self { file_bytes: 2048 * MIB, alias_bytes: 256 * MIB };

    /// One limit, in bytes, for both the file and its aliases.
    #[must_use]
    pub const fn of_bytes(bytes: usize) -> Self {
        Self { file_bytes: bytes, alias_bytes: bytes }
    }

    /// The message for a file above `file_bytes`.
    pub(crate) fn too_large(self) -> String {
        format!(
            "is larger than the limit of {}; check that it is the right file, or shorten it",
            size(self.file_bytes)
        )
    }

    /// The message for aliases above `alias_bytes`.
    pub(crate) fn too_many_aliases(self) -> String {
        format!(
            "the aliases up to here expand to more than {}; use fewer or smaller ones",
            size(self.alias_bytes)
        )
    }
}

/// The message for nesting above [`MAX_DEPTH`].
pub(crate) fn too_deep() -> String {
    format!("is nested more than {MAX_DEPTH} levels deep; check the brackets and the indentation")
}

fn size(bytes: usize) -> String {
    if bytes.is_multiple_of(MIB) { format!("{} MiB", bytes / MIB) } else { format!("{bytes} bytes") }
}
