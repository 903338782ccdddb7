import { AclAdmin, Admin } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest'
import { redactProperties } from '../../../connect/connect/src/rest/redacted-config.ts'
import { applyCluster, type ApplyOptions, exportCluster, loadClusterFile, planCluster } from '../../src/index.ts'
import { avro, MemoryWorker, temporaryFiles } from './fixtures.ts'

const { write } = temporaryFiles()
vi.setConfig({ testTimeout: 120_000 })
let cluster: TestCluster

beforeAll(async () => {
  cluster = await createTestCluster({ acls: [], users: { team: 'a', ops: 'b', reader: 'c' }, registry: true })
})
afterAll(() => cluster.close())
afterEach(() => void vi.restoreAllMocks())

const target = ({ connection, registry }: TestCluster) => ({ connection, registry })
const as = (user: string) => ({ connection: cluster.login(user).connection })
const apply = (content: string | object, options: Partial<ApplyOptions> = {}) =>
  applyCluster(write(content), { ...target(cluster), ...options })
const plan = (content: string | object, options: Partial<ApplyOptions> = {}) =>
  planCluster(write(content), { ...target(cluster), ...options })
const registry = () => schemaRegistry({ url: cluster.registry, connection: cluster.connection }).admin
const topicNames = async () => (await cluster.client.admin.listTopics()).map(({ name }) => name)

it('counts the records that a change deletes, and makes no change unless the risk is allowed', async () => {
  await apply('topics: { old: { partitions: 2, configs: { retention.ms: -1 } } }')
  await cluster.send(
    'old',
    [20, 10, 3, 0].map((days) => ({ partition: 0, value: 1, timestamp: Date.now() - days * 86_400_000 })),
  )
  const risks = async (content: string) => (await plan(content)).changes.flatMap((change) => change.risks)
  for (const [setting, records] of [
    ['retention.ms: 1d', 3],
    ['retention.ms: null', 2],
    ['retention.bytes: 1', 4],
    ['cleanup.policy: compact', 4],
  ] as const)
    expect(await risks(`topics: { old: { configs: { ${setting} } } }`)).toMatchObject([{ type: 'data-loss', records }])
  expect(await risks('topics: { old: { configs: { segment.ms: 1d } } }')).toEqual([])
  await expect(apply('topics: { old: { partitions: 3 } }', { allow: ['data-loss'] })).rejects.toThrow('67% of the keys')
  await expect(apply('topics: { fresh: }\ndelete: { topics: [old] }')).rejects.toThrow('about 4 records')
  expect(await topicNames()).not.toContain('fresh')
})

it.each([
  ['  b:\n    configs:\n      compression.type: zip', ':5: Cannot create "b"'],
  ['  b: { replicationFactor: 2 }', ':3: Cannot create "b"'],
  ['  a.b:\n  a_b:', ':4: Topic a_b collides'],
  ['users: { u: { password: { env: NOT_SET } } }', ':3: The secret in the variable NOT_SET'],
  ['schemas: { s: { schema: "{" } }', ':3: The schema of s is invalid'],
  [`schemas: { s: { versions: [{ schema: '"int"' }, { schema: '"string"' }] } }`, 'not BACKWARD compatible'],
  [`schemas: { s: { schema: '"int"', references: [{ name: s }] } }`, 'form a cycle'],
  ['groups: { g: { configs: { share.isolation.level: x } } }', ':3: Cannot update "g"'],
  ['connectors: { c: { config: {} } }', 'no Connect worker'],
  ['acls: [{ user: x, cluster: true, prefixed: true, deny: [alter] }]', ':3: An ACL for the cluster cannot'],
  ['acls: [{ user: x, topic: x, host: build.example.com, deny: [read] }]', ':3: The host'],
  ['acls: [{ user: x, topic: "shop.*.events", deny: [read] }]', ':3: The name'],
  ['acls: [{ user: x, topic: x, host: 10.0.0.0/8, deny: [read] }]', ':3: The host'],
  ['acls: [{ user: x, topic: x, host: 10.0.0.0/33, deny: [read] }]', ':3: The host'],
])('changes nothing if the file also has %j', async (rest, message) => {
  await expect(apply(`topics:\n  fresh:\n${rest}`)).rejects.toThrow(message)
  expect(await topicNames()).not.toContain('fresh')
})

it('does not delete a topic that was recreated before the confirmation', async () => {
  await apply('topics: { again: }')
  const confirm = async (): Promise<boolean> => {
    await cluster.client.admin.deleteTopic('again')
    await cluster.client.admin.createTopic({ name: 'again' })
    return true
  }
  await expect(apply('delete: { topics: [again] }', { allow: ['data-loss'], confirm })).rejects.toThrow('recreated')
  expect(await topicNames()).toContain('again')
})

it('waits for a broker whose metadata lags, before and after its changes', async () => {
  await apply('topics: { lagging: }')
  vi.spyOn(Admin.prototype, 'listTopics').mockResolvedValueOnce([])
  vi.spyOn(Admin.prototype, 'describeTopics').mockResolvedValueOnce([])
  expect((await apply('topics: { lagging: }')).changes).toEqual([])
  const list = vi.spyOn(AclAdmin.prototype, 'list').mockResolvedValueOnce([]).mockResolvedValueOnce([])
  await apply('acls: [{ user: x, topic: lagging, allow: [read] }]')
  expect(list.mock.calls.length).toBeGreaterThanOrEqual(3)
})

it('plans no loss of replicas while a broker has not seen the end of a reassignment', async () => {
  const file = 'topics: { moved: { partitions: 1, replicationFactor: 1 } }'
  await apply(file)
  const stale = (await cluster.client.admin.listTopics()).map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((partition) => ({ ...partition, replicas: [...partition.replicas, 99] })),
  }))
  vi.spyOn(Admin.prototype, 'listTopics').mockResolvedValueOnce(stale).mockResolvedValueOnce(stale)
  expect((await plan(file)).changes).toEqual([])
})

it('needs no describe-configs on the subjects of another team', async () => {
  await apply({
    acls: [
      { user: 'team', topic: 'team.*', allow: ['all'] },
      { user: 'team', topic: 'common.*', allow: ['read'] },
    ],
    schemas: { 'common.money': { schema: avro('Money') }, 'team.old': { schema: '"int"' } },
  })
  const schema = avro('Bill', { name: 'sum', type: 'Money' })
  for (const version of [undefined, 1]) {
    const schemas = { 'team.bill': { schema, references: [{ name: 'Money', subject: 'common.money', version }] } }
    expect((await plan({ schemas, delete: { schemas: ['team.old'] } }, as('team'))).changes).toHaveLength(2)
  }
  await apply({ delete: { schemas: ['team.old'] } }, { ...as('team'), allow: ['data-loss'] })
})

it('works within the prefix of a team, and refuses to judge what the team cannot see', async () => {
  await apply(
    'topics: { team.extra: , team.app-x-changelog: , hidden: }\nacls: [{ user: team, topic: team.*, allow: [all] }]',
  )
  const options = { ...as('team'), skip: ['acls', 'users', 'quotas', 'groups'] as const }
  const { extra } = await apply('owns: [team.]\ntopics: { team.a: { replicationFactor: 1 } }', options)
  expect(extra).toEqual([{ kind: 'topics', name: 'team.extra' }])
  await expect(plan('delete: { topics: [hidden] }', options)).rejects.toThrow('Cannot read the topics')
  await expect(plan('owns: [team.]', as('team'))).rejects.toThrow('Cannot read the')
  await expect(exportCluster(options)).rejects.toThrow('may not describe all topics')
})

it('plans with read-only permissions, and checks the others before the first change', async () => {
  await apply(
    'applications: { reader: { kind: monitor } }\nacls: [{ user: reader, topic: fresh, allow: [create] }]\ntopics: { kept: }',
  )
  for (const rest of ['acls: [{ user: x, topic: x, allow: [read] }]', 'delete: { topics: [kept] }']) {
    const file = `topics: { fresh: }\n${rest}`
    expect((await plan(file, as('reader'))).changes).toHaveLength(2)
    await expect(apply(file, { ...as('reader'), allow: ['data-loss'] })).rejects.toThrow(':2: Cannot')
  }
  expect(await topicNames()).not.toContain('fresh')
})

it('flags a change that would lock out the applying user, and applies it last', async () => {
  const own = { user: 'ops', cluster: true, allow: ['all'] }
  const deny = { user: 'ops', cluster: true, deny: ['alter'] }
  await apply({ acls: [own] })
  for (const file of [{ delete: { acls: [own] } }, { acls: [{ ...deny, user: '*' }] }, { delete: { users: ['ops'] } }])
    await expect(apply(file, as('ops'))).rejects.toMatchObject({ fix: expect.stringContaining('--allow lockout') })
  const topics = [
    { user: 'ops', topic: 'ops.*', allow: ['all'] },
    { user: 'ops', topic: 'log', allow: ['all'] },
  ]
  await apply({ acls: topics })
  const file = { owns: ['ops.'], schemas: { 'log-value': { schema: '"int"' } }, delete: { acls: topics } }
  expect((await plan(file, as('ops'))).changes.flatMap(({ risks }) => risks)).toMatchObject([
    { message: expect.stringContaining('describe on topic ops.*') },
    { message: expect.stringContaining('describe on subject log-value') },
  ])
  await apply({ acls: [{ ...own, allow: ['alter', 'alter-configs'] }], delete: { acls: [own] } }, as('ops'))
  await apply({ acls: [deny, { user: 'heir', cluster: true, allow: ['all'] }] }, { ...as('ops'), allow: ['lockout'] })
  expect(await cluster.client.admin.acls.list({ principal: 'User:heir' })).toHaveLength(1)
})

it('registers a schema after its references, and deletes it before them', async () => {
  const file = (...fields: object[]) => ({
    schemas: {
      order: { schema: avro('Order', { name: 'item', type: 'Item' }), references: [{ name: 'Item' }] },
      Item: { schema: avro('Item', ...fields) },
    },
  })
  await apply(file())
  expect((await apply(file({ name: 'a', type: 'int', default: 0 }))).changes).toMatchObject([
    { name: 'Item' },
    { name: 'order' },
  ])
  expect(await plan(file())).toMatchObject({
    changes: [],
    warnings: [expect.stringContaining('later version'), expect.anything()],
  })
  await expect(plan('delete: { schemas: [Item] }')).rejects.toThrow('order refers to it')
  await apply('delete: { schemas: [Item, order] }', { allow: ['data-loss'] })
})

it('registers only the last entry again when a referenced schema changes', async () => {
  const file = (...fields: object[]) => ({
    schemas: {
      Line: { schema: avro('Line', ...fields) },
      cart: {
        versions: [[{ name: 'dropped', type: 'int' }], []].map((more) => ({
          schema: avro('Cart', { name: 'line', type: 'Line' }, ...more),
          references: [{ name: 'Line' }],
        })),
      },
    },
  })
  await apply(file())
  await apply(file({ name: 'a', type: 'int', default: 0 }))
  expect(await registry().versions('cart')).toEqual([1, 2, 3])
})

it('applies a setting that the file spells out and the worker hides, without counting it as drift', async () => {
  const worker = new MemoryWorker(redactProperties)
  const options = { connect: worker.request.bind(worker) }
  const key = 'consumer.override.sasl.jaas.config'
  const config = (user: string) => ({ 'connector.class': 'x', [key]: `Plain username="${user}" password="\${env:P}";` })
  for (const user of ['old', 'new']) await apply({ connectors: { c: { config: config(user) } } }, options)
  expect(worker.configs.get('c')).toMatchObject(config('new'))
  expect(await plan({ connectors: { c: { config: config('new') } } }, options)).toMatchObject({
    changes: [],
    warnings: [expect.stringContaining(`hides ${key}`)],
  })
})

it('warns if an export is too large for a plan', async () => {
  const worker = new MemoryWorker()
  worker.configs.set('big', { 'connector.class': 'x', query: '1'.repeat(4 * 1024 * 1024) })
  const options = { ...target(cluster), prefixes: ['big'], connect: worker.request.bind(worker) }
  expect((await exportCluster(options)).warnings).toContainEqual(expect.stringContaining('exceeds the 4 MiB'))
})

it('prints no secret that a worker returns or quotes', async () => {
  const worker = new MemoryWorker()
  worker.configs.set('c', { 'connector.class': 'x', pin: 'hunter1', url: 'db://ann:hunter2@db' })
  const options = { ...target(cluster), connect: worker.request.bind(worker) }
  const load = (P: string) =>
    loadClusterFile(write('connectors: { c: { config: { pin: { env: P }, url: null } } }'), { env: { P } })
  const results = [await exportCluster(options), await applyCluster(await load('hunter3'), options)]
  expect(JSON.stringify(results)).not.toContain('hunter')
  expect(worker.configs.get('c')).toEqual({ 'connector.class': 'x', name: 'c', pin: 'hunter3' })
  await expect(applyCluster(await load('bad-hunter'), options)).rejects.toThrow('Invalid value [hidden]')
})

it.each([
  ['url', 'postgres://ann:a/hunter2@db'],
  ['url', 'jdbc:databricks://db;UID=ann;PWD=hunter2'],
  ['url', 'jdbc:oracle:thin:ann/hunter2@db'],
  ['connection.string', 'AccountName=a;AccountKey=hunter2'],
  ['headers', 'Authorization: Bearer hunter2'],
  ['aws.secretKey', 'hunter2'],
  ['consumer.override.sasl.jaas.config', 'Plain required username="${env:U}" password="hunter2";'],
])('does not export the secret in %s: %s', async (key, value) => {
  const worker = new MemoryWorker()
  worker.configs.set('c', { 'connector.class': 'x', [key]: value })
  const { yaml } = await exportCluster({ ...target(cluster), prefixes: ['c'], connect: worker.request.bind(worker) })
  expect(yaml).toContain('env: C_')
  expect(yaml).not.toContain('hunter')
})

it('does not print a stored secret that the file leaves alone', async () => {
  const worker = new MemoryWorker()
  worker.configs.set('c', { 'connector.class': 'x', pin: 'bad://ann:hunter2@db' })
  await expect(
    plan('connectors: { c: { config: { tasks.max: 2 } } }', { connect: worker.request.bind(worker) }),
  ).rejects.toThrow('Invalid value [hidden]')
})

it('reports the settings and later schemas that the file lacks, under its prefix only', async () => {
  const worker = new MemoryWorker()
  const options = { connect: worker.request.bind(worker) }
  const password = { file: write('secret', 'password') }
  const file = (isFull: boolean) => ({
    users: { 'own.u': { password, mechanisms: isFull ? [] : ['SCRAM-SHA-512'] } },
    topics: { 'own.t': isFull ? { configs: { 'retention.ms': 1, 'leader.replication.throttled.replicas': '*' } } : {} },
    groups: { 'own.g': { configs: isFull ? { 'share.renew.acknowledge.enable': false } : {} } },
    quotas: [{ user: 'own.u', limits: isFull ? { producer_byte_rate: 1 } : {} }],
    schemas: { 'own.s': isFull ? { schema: '"long"', compatibility: 'NONE' } : { schema: '"int"' } },
    connectors: { 'own.c': { config: { 'connector.class': 'x', ...(isFull && { transforms: 'drop' }) } } },
  })
  await apply({ schemas: { ...file(false).schemas, 'own.app-x-changelog-value': { schema: '"int"' } } })
  await apply(file(true), options)
  expect(await plan(file(false), options)).toMatchObject({ changes: [], extra: [] })
  expect((await plan({ ...file(false), owns: ['own.'] }, options)).extra).toEqual([
    { kind: 'topics', name: 'own.t', field: 'retention.ms' },
    { kind: 'groups', name: 'own.g', field: 'share.renew.acknowledge.enable' },
    { kind: 'users', name: 'own.u', field: 'SCRAM-SHA-256' },
    { kind: 'quotas', name: 'user own.u', field: 'producer_byte_rate' },
    { kind: 'schemas', name: 'own.s', field: 'compatibility' },
    { kind: 'schemas', name: 'own.s', field: 'version 2' },
    { kind: 'connectors', name: 'own.c', field: 'transforms' },
  ])
  expect(await plan({ ...file(true), owns: ['own.'] }, options)).toMatchObject({ changes: [], extra: [] })
})

it('plans no new version for a schema that the registry considers identical to an existing one', async () => {
  await apply({
    schemas: {
      Part: { schema: avro('Part') },
      whole: { schema: avro('Whole', { name: 'part', type: 'Part' }), references: [{ name: 'Part' }] },
    },
  })
  const schema = avro('Whole', { name: 'part', type: JSON.parse(avro('Part')) as object })
  const admin = registry()
  await admin.register('whole', { schema })
  expect(await admin.versions('whole')).toEqual([1])
  const { connection } = await cluster.addApplication({ kind: 'monitor' })
  expect((await plan({ schemas: { whole: { schema } } }, { connection })).changes).toEqual([])
})

it("flags a change that disables a topic's backups", async () => {
  await apply('topics: { saved: }')
  await expect(apply('topics: { saved: { configs: { backup.enable: false } } }')).rejects.toThrow('restore points')
})

it('creates a dead letter topic and the group that names it in one run', async () => {
  await cluster.client.admin.features.update({ 'share.version': 2 })
  const { changes } = await apply({
    topics: { 'dlq.jobs': { configs: { 'errors.deadletterqueue.group.enable': true } } },
    groups: { jobs: { configs: { 'errors.deadletterqueue.topic.name': 'dlq.jobs' } } },
  })
  expect(changes).toHaveLength(2)
})

it('exports unusual names and values to a file that plans no changes', async () => {
  const names = [
    '*',
    'a*',
    '**',
    'null',
    '~',
    'no',
    '007',
    ' a ',
    'a, b',
    'a: b #c',
    'a\r\nb',
    ' a\n b\n',
    'é😀',
    '<<',
    '__proto__',
  ]
  await cluster.client.admin.acls.create(
    names.flatMap((resourceName) =>
      (['literal', 'prefixed'] as const).map(
        (patternType) =>
          ({ principal: 'User:odd,O=a', resourceType: 'topic', resourceName, patternType, operation: 'read' }) as const,
      ),
    ),
  )
  const worker = new MemoryWorker()
  worker.configs.set('odd', {
    'connector.class': 'x',
    empty: '',
    ...Object.fromEntries(names.map((name) => [name, name])),
  })
  const options = { ...target(cluster), connect: worker.request.bind(worker) }
  const { yaml, document } = await exportCluster({ ...options, prefixes: ['odd'] })
  for (const file of [document, yaml]) expect(await plan(file, options)).toMatchObject({ changes: [], extra: [] })
})

it('reports an extra topic that begins with the name of a streams application', async () => {
  await apply(
    'topics: { pay-manual: , pay-topology: , pay-topology-offsets: , pay-sum-changelog: , pay-join-subscription-response-topic: }',
  )
  const { extra } = await plan('owns: [pay-]\napplications: { pay: { kind: streams, name: pay } }')
  expect(extra).toEqual([{ kind: 'topics', name: 'pay-manual' }])
})

it("refuses a new prefix that covers another user's streams application", async () => {
  await using own = await createTestCluster({ acls: [] })
  const grant = (...names: string[]) =>
    applyCluster(write({ applications: Object.fromEntries(names.map((name) => [name, { kind: 'streams', name }])) }), {
      connection: own.connection,
    })
  await expect(grant('sales', 'sales-eu')).rejects.toThrow('prefix sales- also allow')
  await grant('sales')
  await expect(grant('sales-us')).rejects.toThrow('prefix sales- also allow')
  expect(await own.client.admin.acls.list({ principal: 'User:sales-us' })).toEqual([])
  expect((await grant('sales', 'stock')).warnings).toEqual([])
})
