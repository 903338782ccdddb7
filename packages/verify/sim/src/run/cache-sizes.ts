import { demand } from '../invariants/demand.ts'
import type { SimNode } from './sim-node.ts'

/** Measures the chunk caches on the disks. A power cut can bring removed files back, and the next process must remove them before it adds one. */
export class CacheSizes {
  private readonly inherited = new Map<SimNode, ReadonlySet<string>>()
  private readonly measured: () => void

  constructor(measured: () => void) {
    this.measured = measured
  }

  spawned(node: SimNode): void {
    this.inherited.set(node, new Set(filesOf(node)))
  }

  check(node: SimNode): void {
    const files = filesOf(node)
    if (node.life === null || files.every((path) => this.inherited.get(node)?.has(path))) return
    const { storage, config } = node.machine
    const limit = Number(config.properties.get('remote.log.cache.bytes'))
    const room = new Uint8Array(limit + 1)
    const bytes = files.reduce((sum, path) => sum + storage.peek(path, 0, room), 0)
    demand(
      bytes <= limit,
      'cache-is-bounded',
      () => `n${node.id} has ${bytes} bytes in its cache of ${limit}: ${files.join(' ')}`,
    )
    this.measured()
  }
}

function filesOf({ machine }: SimNode): readonly string[] {
  return machine.storage.files.filter((path) => path.includes('/remote-log-cache/'))
}
