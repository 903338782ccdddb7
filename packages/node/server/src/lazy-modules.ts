/** Loads a module on first use, for modules that most nodes do not need. */
class LazyModule<T> {
  private readonly load: () => Promise<T>
  private module: T | null = null

  constructor(load: () => Promise<T>) {
    this.load = load
  }

  async get(): Promise<T> {
    return (this.module ??= await this.load())
  }
}

/** Cluster access for a node's embedded services. */
export const clusterModule = new LazyModule(() => import('./cluster/node-cluster.ts'))
export const httpServicesModule = new LazyModule(() => import('./services/http-services.ts'))
export const mirrorModule = new LazyModule(() => import('@millrace/migration'))
export const schedulerModule = new LazyModule(() => import('@millrace/scheduler'))
export const validationModule = new LazyModule(() => import('./validation/validation-process.ts'))
/** Cluster snapshots, restores and recoveries. */
export const tieringModule = new LazyModule(() => import('@millrace/restore'))

/** Loads the lazy modules up front, because simulated nodes cannot wait for real file I/O. */
export async function preloadModules(): Promise<void> {
  await Promise.all([clusterModule.get(), mirrorModule.get(), schedulerModule.get(), tieringModule.get()])
}
