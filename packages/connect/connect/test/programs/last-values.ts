import type { ConfigOf } from '../../src/config.ts'
import type { SinkConnector } from '../../src/connector.ts'
import type { SinkOffset, SinkRecord } from '../../src/record.ts'

const config = { url: { type: 'STRING', doc: 'Gets the last value of each key.' } } as const

/**
 * A sink that sends values to a server, which keeps the last value of each key. It sends after every three records, and
 * when it loses its partitions.
 */
export const lastValues: SinkConnector<typeof config> = {
  kind: 'sink',
  name: 'last-values',
  version: '1',
  config,
  createTask() {
    let own: ConfigOf<typeof config>
    const kept: SinkRecord[] = []
    const store = async (): Promise<readonly SinkOffset[]> => {
      const last = kept.at(-1)
      for (const { key, value } of kept.splice(0))
        await fetch(`${own.url}/${String(key.value)}`, { method: 'PUT', body: String(value.value) })
      return last === undefined ? [] : [{ ...last.source, offset: last.offset + 1 }]
    }
    return {
      start: (context) => void (own = context.config),
      put: async (records) => void kept.push(...records),
      flush: () => (kept.length < 3 ? [] : store()),
      close: (_, { isLate }) => (isLate ? [] : store()),
      stop: async () => void (await fetch(`${own.url}/stopped`)),
    }
  },
}
