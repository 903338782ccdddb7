import { setTimeout as sleep } from 'node:timers/promises'
import type { SourceConnector, SourceContext } from '../../src/connector.ts'

// Suspend the process from inside a timer callback. On resuming, the process then handles responses and sends records
// before any other timer can detect the pause.
process.on('SIGUSR2', () => setTimeout(() => process.kill(process.pid, 'SIGSTOP'), 1))

/** A source that counts up forever, and resumes after its last offset. The record key is its process ID. */
export const counting: SourceConnector = {
  kind: 'source',
  name: 'counting',
  version: '1',
  config: {},
  createTask() {
    let next = 1
    return {
      async start(context: SourceContext<object>) {
        next = Number((await context.offset({}))?.['id'] ?? 0) + 1
      },
      async poll() {
        const id = next++
        const value = { schema: null, value: String(id) }
        const key = { schema: null, value: String(process.pid) }
        return sleep(2, [{ topic: 'counted', key, value, sourcePartition: {}, sourceOffset: { id } }])
      },
    }
  },
}
