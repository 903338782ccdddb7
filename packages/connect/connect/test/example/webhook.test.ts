import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { runSink } from '@millrace/connect'
import { expect, it } from 'vitest'
import { webhook } from './webhook.ts'

it('reports a record that the service rejects', async () => {
  const server = createServer((_, response) => response.writeHead(400).end())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`

  const run = await runSink(webhook, { url })
  await run.put([{ topic: 'events', value: { schema: null, value: { id: 1 } } }])
  expect(run.rejected).toMatchObject([{ record: { offset: 0 } }])
  await run.stop()
  server.close()
})
