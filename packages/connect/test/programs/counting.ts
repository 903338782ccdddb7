import { setTimeout as sleep } from 'node:timers/promises'
import type { SourceConnector, SourceContext } from '../../src/connector.ts'

/** Afterwards the process reads answers and sends records before its next timers tell it how late it is. */
function standStillInTimer(): void {
  setTimeout(() => process.kill(process.pid, 'SIGSTOP'), 1)
}

/** Counts for ever, and goes on after its last offset. With SIGUSR2 its process stands still. */
export const counting: SourceConnector = {
  kind: 'source',
  name: 'counting',
  version: '1',
  config: {},
  createTask() {
    let next = 1
    return {
      async start(context: SourceContext<object>) {
        process.once('SIGUSR2', standStillInTimer)
        next = Number((await context.offset({}))?.['id'] ?? 0) + 1
      },
      async stop() {
        process.off('SIGUSR2', standStillInTimer)
      },
      async poll() {
        const id = next++
        const value = { schema: null, value: String(id) }
        return sleep(2, [{ topic: 'counted', value, sourcePartition: {}, sourceOffset: { id } }])
      },
    }
  },
}
