import { openMemoryLog, type Registry, startRegistry } from '@millrace/registry-server'
import { LOG } from '../logs.ts'

/** A schema registry without a cluster. */
export function startTestRegistry(): Promise<Registry> {
  const info = { clusterId: 'test', version: '0.0.0' }
  return startRegistry({ topic: openMemoryLog, log: LOG, host: '127.0.0.1', port: 0, info })
}
