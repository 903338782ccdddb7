export default {
  test: {
    include: ['*.spec.mjs'],
    globals: true,
    // Let Node load the packages instead of Vitest, as happens when they are installed in node_modules.
    server: { deps: { external: [/\/packages\/[^/]+\/[^/]+\/src\//] } },
    globalSetup: './start-shared-cluster.mjs',
    testTimeout: 120_000,
    hookTimeout: 120_000,
  },
}
