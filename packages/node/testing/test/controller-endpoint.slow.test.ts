import { createClient } from '@millrace/client'
import { DirectNetwork, MemoryLogger } from '@millrace/runtime'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { ClusterNode } from '../src/cluster-node.ts'
import { buildNodeConfig } from '../src/node-settings.ts'
import { reservePorts } from '../src/ports.ts'
import { TestClock } from '../src/test-clock.ts'
import { eventually } from './eventually.ts'
import { parseExposition } from './exposition.ts'

/** Two nodes that are only controllers, and one that is a broker, too. */
const ROLES = ['controller', 'controller', 'broker,controller']
const reserved = await reservePorts(2 * ROLES.length)
const http = reserved.ports.slice(ROLES.length)
const clock = new TestClock()
const network = new DirectNetwork()
const nodes = ROLES.map((roles, at) => {
  const properties = { 'process.roles': roles, 'http.listener': `127.0.0.1:${http[at]}` }
  return new ClusterNode(
    buildNodeConfig(at + 1, reserved.ports.slice(0, ROLES.length), properties),
    new MemoryLogger(),
    {
      objects: new Map(),
      network,
      clock,
    },
  )
})

beforeAll(() => Promise.all(nodes.map((node) => node.start())))
afterAll(() => {
  for (const node of nodes) node.kill()
  reserved.release()
})

async function get(node: number, path: string): Promise<[status: number, body: unknown]> {
  const response = await fetch(`http://127.0.0.1:${http[node - 1]}${path}`)
  return [response.status, await response.json()]
}

/** Returns a node's controller metrics, keyed by the metric's short name followed by its `state` label, if any. */
async function metrics(node: number): Promise<Readonly<Record<string, number>>> {
  const text = await (await fetch(`http://127.0.0.1:${http[node - 1]}/metrics`)).text()
  const own = parseExposition(text).filter(({ name }) => name.startsWith('millrace_controller_'))
  return Object.fromEntries(
    own.map(({ name, labels, value }) => [[name.slice(20), labels['state']].filter(Boolean).join(' '), value]),
  )
}

async function activeController(): Promise<Readonly<Record<string, number>> | null> {
  const running = nodes.filter(({ node }) => node !== null)
  const all = await Promise.all(running.map(({ id }) => metrics(id)))
  return all.find(({ active }) => active === 1) ?? null
}

it('a node that is only a controller answers probes, and says that groups belong to brokers', async () => {
  expect(await get(1, '/livez')).toEqual([200, { alive: true, phase: 'running' }])
  expect(await get(1, '/readyz')).toEqual([200, { ready: true, reasons: [], warnings: [] }])
  expect(await get(1, '/')).toEqual([200, { node: 1, endpoints: ['/livez', '/readyz', '/metrics'] }])
  const [status, body] = await get(1, '/groups/billing')
  expect(status).toBe(404)
  expect(body).toMatchObject({ message: expect.stringContaining('ask a broker') as string })
})

it('a broker reads the endpoint of a node that is only a controller', async () => {
  const inside = await nodes[2]?.node?.openCluster()
  expect(await inside?.get(1, '/readyz')).toContain('"ready": true')
})

it('a client debugs a controller through a broker, but not through the HTTP endpoint', async () => {
  await using client = createClient({ bootstrap: [`127.0.0.1:${reserved.ports[2]}`] })
  const { nodes: admin } = client.admin
  await admin.setLogLevel(1, { level: 'warn' })
  await expect(admin.setLogLevel(1, { level: 'loud' })).rejects.toThrow('the level must be one of')
  const request = JSON.stringify({ nodeId: 1, action: 'set-level', name: 'root', level: 'off' })
  expect((await get(1, `/debug/${Buffer.from(request).toString('base64url')}`))[0]).toBe(404)
  expect(await admin.report(1)).toMatchObject({
    status: { ready: true, logging: { levels: { controller: 'warn' } } },
    settings: { static: { 'process.roles': 'controller' } },
  })
  expect((await admin.logging(3)).levels).toMatchObject({ root: 'info' })
  expect(await admin.profile(1, 50)).toHaveProperty('samples')
})

it('a controller also runs if another program has the port of its HTTP endpoint', async () => {
  const log = new MemoryLogger()
  const properties = { 'process.roles': 'controller', 'http.listener': `127.0.0.1:${http[0]}` }
  const alone = new ClusterNode(buildNodeConfig(1, reserved.ports.slice(0, 1), properties), log, {
    objects: new Map(),
    network: new DirectNetwork(),
    clock,
  })
  await alone.start()
  alone.kill()
  expect(JSON.stringify(log.lines)).toContain('runs without its HTTP endpoint')
})

it('the active controller counts voters and brokers, and those that are down', async () => {
  const all = await Promise.all(nodes.map(({ id }) => metrics(id)))
  expect(all.filter(({ active }) => active === 1)).toHaveLength(1)
  expect(await activeController()).toMatchObject({
    'voters online': 3,
    'voters offline': 0,
    'brokers active': 1,
    'brokers fenced': 0,
  })
  nodes[2]?.kill()
  const counted = await eventually('a count without the node', async () => {
    const found = await activeController()
    return found?.['voters offline'] === 1 && found['brokers fenced'] === 1 ? found : null
  })
  expect(counted).toMatchObject({ 'voters online': 2, 'brokers active': 0 })
})

it('a controller without a quorum stays ready, with a warning, but is not ready after a start', async () => {
  nodes[1]?.kill()
  const [status, body] = await eventually('the loss of the quorum', async () => {
    const answer = await get(1, '/readyz')
    return JSON.stringify(answer).includes('no-controller') ? answer : null
  })
  expect([status, body]).toMatchObject([200, { ready: true, warnings: [{ reason: 'no-controller' }] }])
  nodes[0]?.kill()
  const starting = nodes[0]?.start().catch(() => {})
  const [later, reasons] = await eventually('an answer', () => get(1, '/readyz').catch(() => null))
  expect([later, reasons]).toMatchObject([503, { ready: false, reasons: [{ reason: 'no-controller' }] }])
  nodes[0]?.kill()
  await starting
})
