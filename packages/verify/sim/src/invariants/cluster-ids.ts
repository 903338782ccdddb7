import type { Uuid } from '@millrace/base'
import type { SimStorage } from '@millrace/sim-world'
import { assertInvariant } from './assert-invariant.ts'

/** A machine with log directories. */
export interface MachineDirectories {
  readonly host: string
  readonly storage: Pick<SimStorage, 'peek' | 'intact'>
  readonly config: { readonly logDirs: readonly string[] }
}

const MAX_BYTES = 4096

/**
 * Checks that all log directories of all nodes have the same cluster ID, and that it never changes after the first
 * commit.
 */
export class ClusterIds {
  private known: Uuid | null = null

  /**
   * Checks that all directories have the same cluster ID. The ID may still change before bootstrap completes, because
   * the only disk that stores it can be lost. A disk with bit rot is left out, because the ID may be what has rotted.
   */
  check(machines: readonly MachineDirectories[], isBootstrapped: boolean): void {
    let first = this.known
    for (const { host, storage, config } of machines.filter((machine) => machine.storage.intact))
      for (const path of config.logDirs) {
        const id = readClusterId(storage, path)
        if (id === null) continue
        first ??= id
        assertInvariant(
          id === first,
          'OneCluster',
          () => `${path} of ${host} belongs to cluster ${id}, others to ${first}`,
        )
      }
    if (isBootstrapped) this.known = first
  }
}

/** Reads the cluster ID from a log directory's `meta.properties`. */
function readClusterId(storage: Pick<SimStorage, 'peek'>, path: string): Uuid | null {
  const bytes = new Uint8Array(MAX_BYTES)
  const length = storage.peek(`${path}/meta.properties`, 0, bytes)
  const text = new TextDecoder().decode(bytes.subarray(0, Math.max(0, length)))
  return /^cluster\.id=(\S+)$/m.exec(text)?.[1] ?? null
}
