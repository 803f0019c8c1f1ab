//! A replicated state machine on Raft, with its store, transport and membership.
