import type { ConfigKeys, ConfigOf, SinkConnector, SinkContext } from '@millrace/connect'

const config = {
  url: { type: 'STRING', doc: 'The URL that receives the value of each record.' },
} as const satisfies ConfigKeys

/** Posts records to a web service. */
export const webhook: SinkConnector<typeof config> = {
  kind: 'sink',
  name: 'webhook',
  version: '1.0.0',
  config,
  createTask() {
    let context: SinkContext<ConfigOf<typeof config>>
    return {
      start(given) {
        context = given
      },
      async put(records) {
        for (const record of records) {
          const request = { method: 'POST', body: JSON.stringify(record.value.value), signal: context.signal }
          const { ok, status } = await fetch(context.config.url, request)
          if (status === 400) await context.reject(record, new Error('The service rejected the record.'))
          else if (!ok) throw Object.assign(new Error(`The service returned ${status}.`), { retriable: true })
        }
      },
    }
  },
}
