import { type Client, createClient } from '@millrace/client'
import { type App, count, streams } from '@millrace/streams'
import { expect, it, vi } from 'vitest'
import { connectionFor } from './application.ts'
import { startCluster, stateFolder } from './workers.ts'

const TOPICS = { visits: { records: [{ key: 'ada', value: 'home' }] }, pages: {} }

function visits(onVisit: () => unknown = () => undefined): App {
  const app = streams('visits')
  app.globalTable('pages')
  app.stream('visits').peek(onVisit).aggregate('by-user', { n: count() }).to('counts')
  return app
}

/** How many producers, consumers and groups of the client are open. */
const openCount = (client: Client): number => client['producers'].size + client['consumers'].size

it('connects with TLS and SASL', async () => {
  await using cluster = await startCluster({ topics: TOPICS, acls: [] })
  const connection = await connectionFor(cluster, visits())
  await using _ = await visits().run({ ...connection, stateDir: await stateFolder() })
  expect(await cluster.records('counts', { count: 1 })).toMatchObject([{ key: 'ada', value: '{"n":1}' }])
})

it("closes what it has opened on the caller's client, but not the client, also after an error", async () => {
  await using cluster = await startCluster({ topics: TOPICS })
  await using client = createClient(await connectionFor(cluster, visits()))
  const options = { client, stateDir: await stateFolder() }
  const failing = visits(() => {
    throw new Error('a bug')
  })
  await expect(failing.run(options).then(({ finished }) => finished)).rejects.toThrow('a bug')
  expect(openCount(client)).toBe(0)
  const worker = await visits().run(options)
  await cluster.records('counts', { count: 1 })
  await worker.close()
  expect(await visits().check({ client })).toMatchObject({ outcome: 'go-on', storedVersion: 1 })
  expect(openCount(client)).toBe(0)
  expect((await client.admin.describeTopic('counts')).name).toBe('counts')
})

it('keeps running, with a warning, if peek returns a promise', async () => {
  await using cluster = await startCluster({ topics: TOPICS })
  using warning = vi.spyOn(process, 'emitWarning').mockReturnValue()
  const app = visits(() => new Promise(() => undefined))
  await using _ = await app.run({ ...(await connectionFor(cluster, app)), stateDir: await stateFolder() })
  expect(await cluster.records('counts', { count: 1 })).toMatchObject([{ key: 'ada', value: '{"n":1}' }])
  expect(warning).toHaveBeenCalledWith(expect.stringContaining('peek returned a promise'), expect.anything())
})

it('finishes when the caller closes the client', async () => {
  await using cluster = await startCluster({ topics: TOPICS })
  await using client = createClient(await connectionFor(cluster, visits()))
  await using worker = await visits().run({ client, stateDir: await stateFolder() })
  await cluster.records('counts', { count: 1 })
  await client.close()
  await expect(worker.finished).resolves.toBeUndefined()
  expect(worker.tasks).toEqual([])
})
