// Connectors that import a different copy of @millrace/connect than the worker does.
import { appendFileSync } from 'node:fs'
import {
  DECIMAL,
  headerText,
  NOTHING,
  pause,
  type Schema,
  type SinkConnector,
  type SourceConnector,
  STRING,
} from '@millrace/connect'

const PRICE: Schema = { type: 'bytes', name: DECIMAL, version: 1, parameters: { scale: '2' } }

/**
 * A source whose first `poll` throws a retriable error, after which it emits a price and a tombstone. The worker must
 * retry with the same task, because every new task would throw again.
 */
export const prices: SourceConnector = {
  kind: 'source',
  name: 'prices',
  version: '1.0.0',
  config: {},
  createTask() {
    let signal: AbortSignal
    let polls = 0
    return {
      start: (context) => void (signal = context.signal),
      async poll() {
        if (++polls === 1) throw Object.assign(new Error('not yet'), { retriable: true })
        if (polls > 2) return pause(60_000, { signal }).then(() => [])
        const base = { topic: 'prices', partition: 0, sourcePartition: {}, sourceOffset: { polls } }
        const headers = [{ key: 'currency', schema: STRING, value: 'EUR' }]
        return [
          { ...base, key: NOTHING, value: { schema: PRICE, value: '12.50' }, headers },
          { ...base, key: { schema: STRING, value: 'pen' }, value: NOTHING },
        ]
      },
    }
  },
}

/** Appends a line for each record to `prices.txt`. */
export const lines: SinkConnector = {
  kind: 'sink',
  name: 'lines',
  version: '1.0.0',
  config: {},
  createTask: () => ({
    async put(records) {
      for (const { key, value, headers } of records)
        appendFileSync('prices.txt', `${JSON.stringify([key.value, value.value, ...headers.map(headerText)])}\n`)
    },
  }),
}
