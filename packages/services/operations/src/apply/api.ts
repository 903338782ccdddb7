// Every node loads this package, so the implementation and the YAML parser are imported on first use.
import type { ClusterFile, LoadOptions } from './file/cluster-file.ts'
import type { ApplyOptions, ClusterExport, ClusterPlan, ExportOptions, PlanOptions } from './types.ts'

/**
 * Reads a YAML or JSON file, or a directory of them. Rejects with `MillraceError` CONFIG_INVALID, which names the file
 * and line of each problem.
 */
export async function loadClusterFile(path: string, options: LoadOptions = {}): Promise<ClusterFile> {
  return (await import('./file/load.ts')).load(path, options)
}

/**
 * Compares a file with a cluster, and has the cluster validate the changes. Changes nothing.
 *
 * @example
 * const { changes } = await planCluster('cluster.yaml', { connection: { bootstrap: ['127.0.0.1:9092'] } })
 * for (const { action, kind, name } of changes) console.log(action, kind, name)
 */
export async function planCluster(file: string | ClusterFile, options: PlanOptions): Promise<ClusterPlan> {
  return (await import('./reconcile.ts')).plan(await toClusterFile(file), options)
}

/**
 * Applies a file to a cluster, and resolves with the plan once the cluster reports the changes. Rejects without
 * changing anything if a change is invalid or has a risk that `allow` does not list. After an interruption, call it
 * again.
 */
export async function applyCluster(file: string | ClusterFile, options: ApplyOptions): Promise<ClusterPlan> {
  return (await import('./reconcile.ts')).apply(await toClusterFile(file), options)
}

/** Describes a cluster as a file. Secrets become references to environment variables. */
export async function exportCluster(options: ExportOptions): Promise<ClusterExport> {
  return (await import('./export.ts')).exportState(options)
}

/** The JSON Schema of cluster files, for editors. */
export async function clusterFileSchema(): Promise<object> {
  return (await import('./file/format.ts')).JSON_SCHEMA
}

async function toClusterFile(file: string | ClusterFile): Promise<ClusterFile> {
  return typeof file === 'string' ? loadClusterFile(file) : file
}
