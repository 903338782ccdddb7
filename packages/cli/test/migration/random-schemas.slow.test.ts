import { promoteWithoutSource, startMove } from '@millrace/migration'
import { schemaRegistry } from '@millrace/registry'
import { startRegistry, topicLog } from '@millrace/registry-server'
import { MemoryLogger } from '@millrace/runtime'
import type { TestCluster } from '@millrace/testing'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { besides, smallCluster } from '../../../services/migration/test/sites.ts'
import { freePort } from '../dev-ports.ts'

const WAIT = { timeout: 30_000, interval: 50 }
const SITES = 3

async function registryOf({ client }: TestCluster) {
  const info = { clusterId: 'site', version: '1' }
  const topic = topicLog({ client })
  const server = await startRegistry({ topic, log: new MemoryLogger(), host: '127.0.0.1', port: 0, info })
  return { url: server.url, [Symbol.asyncDispose]: () => server.close() }
}

const lookUp = (url: string, id: number) => fetch(`${url}/schemas/ids/${id}/schema`)

/** The model: the name of the schema that any site has given each ID. */
type Names = Map<number, string>

async function register(names: Names, url: string): Promise<number> {
  const name = `S${names.size}`
  const schema = JSON.stringify({ type: 'fixed', name, size: 1 })
  const id = await schemaRegistry({ url }).admin.register(name, { schema })
  expect(names.get(id), `the earlier schema with ID ${id}`).toBeUndefined()
  names.set(id, name)
  return id
}

async function check(names: Names, url: string, id: number): Promise<void> {
  let response = await lookUp(url, id)
  while (response.status === 503) response = await lookUp(url, id)
  expect(await response.json()).toMatchObject({ name: names.get(id) })
}

test.each([1, 2, 3])('a schema ID keeps its meaning through a series of failovers (seed %i)', async (seed) => {
  const plans = fc.record({ copied: fc.nat(4), lost: fc.nat(2), restarts: fc.boolean() })
  await using stack = new AsyncDisposableStack()
  const names: Names = new Map()
  let source = stack.use(await smallCluster())
  let { url } = stack.use(await registryOf(source))
  const kept = [await register(names, url)]
  for (const { copied, lost, restarts } of fc.sample(plans, { seed, numRuns: SITES })) {
    const target = stack.use(await besides(source))
    await startMove(source.client, target.client, { topics: [] })
    const mirrored = stack.use(await registryOf(target))
    for (const id of kept) await check(names, mirrored.url, id)
    for (let count = 0; count < copied; count++) {
      kept.push(await register(names, url))
      await check(names, mirrored.url, kept.at(-1) as number)
    }
    await promoteWithoutSource(target.client, [])
    for (let count = 0; count < lost; count++) await register(names, url)
    source = target
    url = (restarts ? stack.use(await registryOf(target)) : mirrored).url
  }
  expect((await register(names, url)) + 1).toBe(await register(names, url))
})

test("a node's registry treats an unknown ID as retriable only while it can still be copied", async () => {
  await using source = await smallCluster({ registry: true })
  const listener = `127.0.0.1:${await freePort()}`
  await using target = await besides(source, 1, { 'schema.registry.listener': listener })
  const id = await register(new Map(), source.registry)
  await startMove(source.client, target.client, { topics: [] })
  const status = async (wanted: number) => (await lookUp(`http://${listener}`, wanted)).status
  await expect.poll(() => status(id), WAIT).toBe(200)
  expect([await status(id - 1), await status(id + 1)]).toEqual([404, 503])
  await promoteWithoutSource(target.client, [])
  await expect.poll(() => status(id + 1), WAIT).toBe(404)
})
