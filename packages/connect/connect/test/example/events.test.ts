import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { runSource } from '@millrace/connect'
import { expect, it } from 'vitest'
import { events } from './events.ts'

it('reads each event once, also after a restart', async () => {
  const all = [{ id: 1 }, { id: 2 }]
  const server = createServer((request, response) => {
    const after = Number(new URL(request.url ?? '', 'http://localhost').searchParams.get('after'))
    response.end(JSON.stringify(all.filter(({ id }) => id > after)))
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const config = { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, topic: 'events' }

  const first = await runSource(events, config)
  expect(await first.take(2)).toMatchObject([{ value: { value: { id: 1 } } }, { value: { value: { id: 2 } } }])
  await first.commit()
  await first.stop()

  all.push({ id: 3 })
  const second = await runSource(events, config, { offsets: first.offsets })
  expect(await second.take(1)).toMatchObject([{ topic: 'events', value: { value: { id: 3 } } }])
  await second.stop()
  server.close()
})
