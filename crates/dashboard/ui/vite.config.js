import { defineConfig } from "vite";

// The server embeds these files by name and puts a hash of their content into their URLs.
export default defineConfig({
  build: {
    outDir: "../assets",
    emptyOutDir: false,
    cssCodeSplit: false,
    modulePreload: false,
    license: { fileName: "LICENSES.md" },
    rolldownOptions: {
      input: "src/main.tsx",
      output: { entryFileNames: "app.js", assetFileNames: "app[extname]" },
    },
  },
});
