export default {
  test: {
    include: ['*.spec.mjs'],
    globals: true,
    // Node loads the packages itself, as it does when they are installed in node_modules.
    server: { deps: { external: [/\/packages\/[^/]+\/[^/]+\/src\//] } },
    globalSetup: './start-shared-cluster.mjs',
    testTimeout: 120_000,
    hookTimeout: 120_000,
  },
}
