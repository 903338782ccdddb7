/** A module that most nodes do not need. */
class LateModule<T> {
  private readonly load: () => Promise<T>
  private module: T | null = null

  constructor(load: () => Promise<T>) {
    this.load = load
  }

  async get(): Promise<T> {
    return (this.module ??= await this.load())
  }
}

/** For what runs inside of a node and uses the cluster. */
export const clusterModule = new LateModule(() => import('./cluster/node-cluster.ts'))
export const mirrorModule = new LateModule(() => import('@millrace/migration'))
/** Cluster snapshots and restores. */
export const tieringModule = new LateModule(() => import('./tiering/node-tiering.ts'))

/** Loads these modules before a node needs them. Simulated nodes cannot wait for real files. */
export async function loadInside(): Promise<void> {
  await Promise.all([clusterModule.get(), mirrorModule.get(), tieringModule.get()])
}
