export default () => globalThis.closeSharedCluster()
