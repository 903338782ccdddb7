import { setTimeout as sleep } from 'node:timers/promises'
import type { SourceConnector, SourceContext } from '../src/connector.ts'

/** A source that emits the numbers 1, 2, 3 and so on, one per `poll`, and resumes after its last offset. */
export class Numbers {
  /** The highest number that the source may emit. */
  available = 0
  /** How long a task waits before each number. */
  pauseMs = 0
  /** How many numbers make up one source transaction. */
  transaction = 1
  /** The last number that a task has returned. */
  polled = 0
  readonly connector: SourceConnector

  constructor(topic: string) {
    this.connector = {
      kind: 'source',
      name: 'numbers',
      version: '1',
      config: {},
      exactlyOnce: () => true,
      endsTransactions: () => true,
      createTask: () => {
        let next = 1
        return {
          start: async (context: SourceContext<object>) => {
            next = Number((await context.offset({}))?.['id'] ?? 0) + 1
          },
          poll: async () => {
            if (next > this.available) return sleep(10, [])
            await sleep(this.pauseMs)
            const id = next++
            this.polled = id
            const value = { schema: null, value: String(id) }
            const endsTransaction = id % this.transaction === 0
            return [{ topic, value, sourcePartition: {}, sourceOffset: { id }, endsTransaction }]
          },
        }
      },
    }
  }
}
