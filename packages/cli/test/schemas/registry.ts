import { MemoryLogger } from '@millrace/runtime'
import { openMemoryLog, type Registry, startRegistry } from '@millrace/registry-server'

/** A schema registry in memory, on a free port. */
export function testRegistry(): Promise<Registry> {
  const info = { clusterId: 'test-cluster', version: '0.0.0' }
  return startRegistry({ topic: openMemoryLog, log: new MemoryLogger(), host: '127.0.0.1', port: 0, info })
}
