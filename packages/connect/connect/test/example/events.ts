import { setTimeout as sleep } from 'node:timers/promises'
import type { ConfigKeys, ConfigOf, SourceConnector, SourceContext } from '@millrace/connect'

const config = {
  url: { type: 'STRING', doc: 'A service that returns the events after an id, such as [{ "id": 1, "name": "ada" }].' },
  topic: { type: 'STRING', doc: 'The topic for the events.' },
} as const satisfies ConfigKeys

/** Reads events from a web service. */
export const events: SourceConnector<typeof config> = {
  kind: 'source',
  name: 'events',
  version: '1.0.0',
  config,
  exactlyOnce: () => true,
  createTask() {
    let context: SourceContext<ConfigOf<typeof config>>
    let last = 0
    return {
      async start(given) {
        context = given
        const offset = await context.offset({ url: context.config.url })
        last = Number(offset?.['id'] ?? 0)
      },
      async poll() {
        const { url, topic } = context.config
        const response = await fetch(`${url}?after=${last}`, { signal: context.signal })
        const found = (await response.json()) as { id: number }[]
        if (found.length === 0) await sleep(500, undefined, { signal: context.signal })
        last = found.at(-1)?.id ?? last
        return found.map((value) => ({
          topic,
          value: { schema: null, value },
          sourcePartition: { url },
          sourceOffset: { id: value.id },
        }))
      },
    }
  },
}
