import { createClient } from '@millrace/client'
import { DirectNetwork, MemoryDisk, MemoryRaftStores, memoryWorld, SystemClock } from '@millrace/runtime'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../../testing/src/ports.ts'
import { type Node, readNodeConfig, startNode } from '../../src/index.ts'

type Settings = Readonly<Record<string, string>>

const AUTHORIZER = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:admin',
}

/** Nodes that keep their disks when they restart. */
class Nodes {
  private readonly network = new DirectNetwork()
  private readonly disks = new Map<number, { readonly disk: MemoryDisk; readonly raftStore: MemoryRaftStores }>()
  private readonly common: Settings
  private starts = 0

  constructor(common: Settings) {
    this.common = { 'controller.listener.names': 'CONTROLLER', 'log.dirs': '/data', ...common }
  }

  async start(id: number, settings: Settings): Promise<Node> {
    const lines = Object.entries({ ...this.common, 'node.id': id, ...settings }).map((entry) => entry.join('='))
    const { config, problems } = readNodeConfig(lines.join('\n'), 'localhost')
    if (config === null) throw new Error(problems.map(({ message }) => message).join('\n'))
    const isNew = !this.disks.has(id)
    const kept = this.disks.get(id) ?? {
      disk: new MemoryDisk({ clock: new SystemClock() }),
      raftStore: new MemoryRaftStores(),
    }
    this.disks.set(id, kept)
    const world = memoryWorld({ name: `n${id}`, seed: `${++this.starts}`, network: this.network, ...kept })
    const node = await startNode(world, config, { isNew })
    onTestFinished(() => node.stop())
    return node
  }

  controller(id: number, settings: Settings = {}): Promise<Node> {
    const listeners = `CONTROLLER://127.0.0.1:${9090 + id}`
    return this.start(id, { 'process.roles': 'controller', listeners, ...settings })
  }

  broker(port: number, settings: Settings = {}): Promise<Node> {
    const listeners = `CLIENT://127.0.0.1:${port},CONTROLLER://127.0.0.1:9099`
    return this.start(9, { 'process.roles': 'broker', listeners, ...settings })
  }
}

async function statusOf(node: Node, path: string, login?: string): Promise<number | undefined> {
  const headers = login === undefined ? {} : { authorization: `Basic ${Buffer.from(login).toString('base64')}` }
  return (await node.http?.read(path, { host: '127.0.0.1', certificateSubject: undefined, headers }))?.status
}

test.each([
  ['with', AUTHORIZER],
  ['without', {}],
])('a starting broker %s an authorizer serves only probes until it knows the stored passwords', async (_, security) => {
  const [kafka = 0, http = 0] = await freePorts(2)
  const nodes = new Nodes({
    ...security,
    'controller.quorum.voters': '1@127.0.0.1:9091',
    'listener.security.protocol.map': 'CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
  })
  const settings = {
    'http.listener': `127.0.0.1:${http}`,
    'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
    'listener.name.client.scram-sha-512.sasl.jaas.config':
      'org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="initial";',
  }
  const statuses = (node: Node) =>
    Promise.all(['initial', 'changed'].map((password) => statusOf(node, '/metrics', `admin:${password}`)))
  const [controller, broker] = [await nodes.controller(1), await nodes.broker(kafka, settings)]
  await broker.ready
  const sasl = { mechanism: 'SCRAM-SHA-512', username: 'admin', password: 'initial' } as const
  const options = { bootstrap: [`127.0.0.1:${kafka}`], sasl }
  {
    await using client = createClient(options)
    await client.admin.scram.set([{ user: 'admin', mechanism: 'SCRAM-SHA-512', password: 'changed' }])
  }
  await broker.stop()
  await controller.stop()

  const restarted = await nodes.broker(kafka, settings)
  expect(await statuses(restarted)).toEqual([503, 503])
  expect(await statusOf(restarted, '/livez')).toBe(200)
  await using early = createClient({ ...options, retryTimeoutMs: 0 })
  await expect(early.admin.describeCluster({ timeoutMs: 1_500 })).rejects.toMatchObject({ retriable: true })

  await nodes.controller(1)
  await restarted.ready
  expect(await statuses(restarted)).toEqual([401, 200])
})

test.each([
  ['false', 403, 'needs https'],
  ['true', 200, { principal: { name: 'admin' } }],
])(
  'SASL_PLAINTEXT takes passwords from other machines only with console.allow.http: %s',
  async (flag, status, user) => {
    const [kafka = 0, http = 0] = await freePorts(2)
    const nodes = new Nodes({
      'controller.quorum.voters': '1@127.0.0.1:9091',
      'listener.security.protocol.map': 'CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    })
    await nodes.controller(1)
    const broker = await nodes.broker(kafka, {
      'http.listener': `127.0.0.1:${http}`,
      'console.allow.http': flag,
      'sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.client.plain.sasl.jaas.config':
        'org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="secret";',
    })
    await broker.ready
    const headers = { authorization: `Basic ${btoa('admin:secret')}` }
    const remote = { host: '192.0.2.1', certificateSubject: undefined, headers }
    expect(await broker.http?.read('/metrics', remote)).toMatchObject({ status })
    expect(await broker.http?.read('/metrics', { ...remote, headers: {} })).toMatchObject({
      status: status === 403 ? 403 : 401,
    })
    expect(await broker.http?.read('/readyz', { ...remote, headers: {} })).toMatchObject({ status: 200 })
    expect(await statusOf(broker, '/metrics', 'admin:secret')).toBe(200)
    // The registry and the console authenticate through the node's cluster.
    const { httpAuthenticator } = await broker.openCluster()
    expect([await httpAuthenticator.authenticate(remote)]).toMatchObject([user])
  },
)

test('a starting broker without stored credentials or ACLs serves its metrics', async () => {
  const [kafka = 0, http = 0] = await freePorts(2)
  const nodes = new Nodes({
    'controller.quorum.voters': '1@127.0.0.1:9091',
    'listener.security.protocol.map': 'CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT',
  })
  expect(await statusOf(await nodes.broker(kafka, { 'http.listener': `127.0.0.1:${http}` }), '/metrics')).toBe(200)
})

test('a controller applies no ACLs before it has caught up with the quorum, and keeps serving if the quorum is lost', async () => {
  const [kafka = 0, http = 0] = await freePorts(2)
  const nodes = new Nodes({
    ...AUTHORIZER,
    'allow.everyone.if.no.acl.found': 'true',
    'controller.quorum.voters': '1@127.0.0.1:9091,2@127.0.0.1:9092',
    'listener.security.protocol.map': 'CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT',
  })
  const settings = { 'http.listener': `127.0.0.1:${http}` }
  const first = [await nodes.controller(1, settings), await nodes.controller(2)]
  const broker = await nodes.broker(kafka)
  await broker.ready
  {
    // The node's own client needs no permission to create and list ACLs.
    await using own = (await broker.openCluster()).client()
    const cluster = { resourceType: 'cluster', resourceName: 'kafka-cluster' } as const
    const acl = { ...cluster, principal: 'User:monitor', operation: 'describe' } as const
    await own.admin.acls.create([acl])
    expect(await own.admin.acls.list()).toMatchObject([acl])
  }
  for (const node of [broker, ...first]) await node.stop()

  const restarted = await nodes.controller(1, settings)
  expect([await statusOf(restarted, '/metrics'), await statusOf(restarted, '/livez')]).toEqual([503, 200])
  const other = await nodes.controller(2)
  await expect.poll(() => [restarted, other].every((node) => node.controller?.status.hasCaughtUp)).toBe(true)
  await other.stop()
  expect(await statusOf(restarted, '/metrics')).toBe(403)
})

test('a broker without an authorizer serves no clients while ACLs are stored, unless the setting is empty', async () => {
  const [kafka = 0, http = 0] = await freePorts(2)
  const nodes = new Nodes({
    'controller.quorum.voters': '1@127.0.0.1:9091',
    'listener.security.protocol.map': 'CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT',
  })
  await nodes.controller(1)
  const start = async (settings: Settings): Promise<Node> => {
    const node = await nodes.broker(kafka, { 'http.listener': `127.0.0.1:${http}`, ...settings })
    await node.ready
    return node
  }
  const serves = async (node: Node): Promise<readonly unknown[]> => {
    await using client = createClient({ bootstrap: [`127.0.0.1:${kafka}`] })
    const [described] = await Promise.allSettled([client.admin.describeCluster({ timeoutMs: 3_000 })])
    const results = [described.status, await statusOf(node, '/readyz'), await statusOf(node, '/metrics')]
    await node.stop()
    return results
  }
  expect(await serves(await start({}))).toEqual(['fulfilled', 200, 200])
  const secured = await start(AUTHORIZER)
  {
    await using own = (await secured.openCluster()).client()
    await own.admin.acls.create([{ resourceType: 'topic', resourceName: 'a', principal: 'User:a', operation: 'read' }])
  }
  await secured.stop()
  expect(await serves(await start({}))).toEqual(['rejected', 503, 503])
  expect(await serves(await start({ 'authorizer.class.name': '' }))).toEqual(['fulfilled', 200, 200])
})
