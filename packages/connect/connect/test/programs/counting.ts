import { setTimeout as sleep } from 'node:timers/promises'
import type { SourceConnector, SourceContext } from '../../src/connector.ts'

// It stalls in a timer: afterwards the process reads answers and sends records before its next timers tell it how late it is.
process.on('SIGUSR2', () => setTimeout(() => process.kill(process.pid, 'SIGSTOP'), 1))

/** Counts for ever, and resumes after its last offset. The key is the id of its process. */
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
