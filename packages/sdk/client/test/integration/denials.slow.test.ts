// Tests authorization failures that `missing-acls.slow.test.ts` does not cover.
import { setTimeout as sleep } from 'node:timers/promises'
import {
  aclsFor,
  type Admin,
  type Client,
  type ConnectionOptions,
  type Format,
  isAuthorizationError,
  type NewAcl,
  text,
} from '@millrace/client'
import { createClientIn } from '@millrace/client/internal'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { PROCESS } from '../../src/process-world.ts'
import { RegistryError } from '../../../registry/src/index.ts'
import { createTestCluster } from '../../../../node/testing/src/index.ts'
import { QUICK_COORDINATORS } from '../../../../node/testing/test/quick-groups.ts'

const cluster = await createTestCluster({ acls: [], properties: QUICK_COORDINATORS, timeoutMs: 60_000 })
const { admin } = cluster.client
afterAll(() => cluster.close())
const LONG_WAIT = { timeout: 60_000 }

let users = 0

/**
 * Creates a user with `read` permission on a new topic and a group, both named after the user. The topic has one
 * record.
 */
async function reader(
  options: Partial<ConnectionOptions> = {},
): Promise<{ name: string; client: Client; warnings: string[] }> {
  const name = `user${++users}`
  await admin.createTopic({ name })
  await cluster.send(name, [{ value: 'first' }])
  const { connection } = await cluster.addApplication({ user: name, kind: 'consumer', topics: [name], group: name })
  const warnings: string[] = []
  const warn = (_code: string, message: string): void => void warnings.push(message)
  const client = createClientIn({ ...PROCESS, warn }, { ...connection, connectTimeoutMs: 60_000, ...options })
  onTestFinished(() => client.close())
  return { name, client, warnings }
}

async function revoke(acl: Pick<NewAcl, 'resourceType' | 'resourceName'>): Promise<void> {
  await admin.acls.delete([acl])
  await expect.poll(() => admin.acls.list(acl), LONG_WAIT).toEqual([])
}

const CALLS: readonly (readonly [string, (admin: Admin, own: string) => Promise<unknown>])[] = [
  ['--topic other --allow describe', (api) => api.describeTopic('other')],
  ['--topic other --allow create', (api) => api.createTopic({ name: 'other' })],
  ['--topic OWN --allow delete', (api, own) => api.deleteTopic(own)],
  ['--topic OWN --allow delete', (api, own) => api.deleteRecords(own, 0, 1)],
  ['--topic OWN --allow alter', (api, own) => api.createPartitions(own, 2)],
  ['--topic OWN --allow describe-configs', (api, own) => api.topicConfigs(own)],
  ['--topic OWN --allow alter-configs', (api, own) => api.alterTopicConfigs(own, { 'retention.ms': '1' })],
  [
    '--topic other --allow read',
    (api, own) => api.groups.alterOffsets(own, [{ topic: 'other', partition: 0, offset: 0 }]),
  ],
  ['--group other --allow describe', (api) => api.groups.describe(['other'])],
  ['--group other --allow delete', (api) => api.groups.delete('other')],
  [
    '--group other --allow read',
    (api, topic) => api.groups.alterOffsets('other', [{ topic, partition: 0, offset: 0 }]),
  ],
  ['--transactional-id other --allow describe', (api) => api.transactions.describe(['other'])],
  ['--cluster --allow describe', (api) => api.acls.list()],
  ['--cluster --allow describe', (api) => api.quorum.describe()],
  ['--cluster --allow describe', (api) => api.logDirs.describe()],
  ['--cluster --allow describe-configs', (api) => api.brokerConfigs(1)],
  ['--cluster --allow describe-configs', (api) => api.quotas.list()],
  ['--cluster --allow alter', (api) => api.scram.set([{ user: 'x', password: 'p', mechanism: 'SCRAM-SHA-256' }])],
]

test('a denied admin call prints the command for the permission that it needs', async () => {
  const { name, client } = await reader()
  const printed: string[] = []
  for (const [, call] of CALLS)
    printed.push(
      await call(client.admin, name).then(String, ({ message }: Error) => message.replace(/.*Grant it with: /, '')),
    )
  expect(printed).toEqual(CALLS.map(([options]) => `millrace acl add --user ${name} ${options.replace('OWN', name)}`))
})

test('a producer with acks 0 learns of a denial, although the broker can only close the connection', async () => {
  const { name, client } = await reader()
  const producer = client.producer({ acks: 0, idempotent: false })
  const send = (): Promise<unknown> => producer.send({ topic: name, value: 'lost' }).catch((error: unknown) => error)
  await expect.poll(send, LONG_WAIT).toMatchObject({ missing: [{ resourceName: name, operation: 'write' }] })
})

test('a consumer whose last commit is denied says so', async () => {
  const { name, client } = await reader()
  const consumer = client.consumer({ group: name, topics: [name], protocol: 'classic', commitIntervalMs: 3_600_000 })
  const running = consumer.run(async () => {
    await revoke({ resourceType: 'group', resourceName: name })
    void consumer.close()
  })
  await expect(running).rejects.toMatchObject({ missing: [{ resourceType: 'group', operation: 'read' }] })
})

test('a consumer warns when a topic no longer matches its pattern because it is denied', async () => {
  const { name, client, warnings } = await reader()
  const stays = `${name}-stays`
  await admin.createTopic({ name: stays })
  await cluster.addApplication({ user: name, kind: 'consumer', topics: [stays] })
  const consumer = client.consumer({ group: name, topics: [new RegExp(`${name}.*`)], protocol: 'classic' })
  const stopped = consumer.run(() => undefined).catch((error: Error) => void warnings.push(error.message))
  await cluster.caughtUp(name)
  consumer.pause({ topic: name, partition: 0 })
  await revoke({ resourceType: 'topic', resourceName: name })
  await expect.poll(() => warnings.join(), LONG_WAIT).toContain(`--topic ${name} --allow read`)
  await consumer.close()
  await stopped
})

test('the leader of a classic group names a topic that it cannot assign, and assigns it after the grant', async () => {
  const [leader, other] = [await reader({ metadataMaxAgeMs: 500 }), await reader()]
  const group = leader.name
  await cluster.addApplication({ user: other.name, kind: 'consumer', topics: [other.name], group })
  const read: string[] = []
  for (const [at, { name, client }] of [leader, other].entries()) {
    const consumer = client.consumer({ group, topics: [name], protocol: 'classic' })
    void consumer.run(({ topic }) => void read.push(topic))
    await cluster.stable(group, { members: at + 1 })
  }
  expect(leader.warnings.join()).toContain(`--user ${leader.name} --topic ${other.name} --allow describe`)
  await cluster.addApplication({ user: leader.name, kind: 'consumer', topics: [other.name] })
  await expect.poll(() => new Set(read), LONG_WAIT).toEqual(new Set([leader.name, other.name]))
})

test('a worker with only read permissions serves a group that has started, and stops at a new partition', async () => {
  const { name, client, warnings } = await reader()
  await admin.shareGroups.alterOffsets(name, [{ topic: name, partition: 0, offset: 0 }])
  const values: unknown[] = []
  const running = client
    .queue({ group: name, topics: [name], value: text, committedOnly: false })
    .run({ deadLetter: false }, ({ value }) => values.push(value))
  const failure = running.catch((error: unknown) => error)
  await expect.poll(() => values, LONG_WAIT).toEqual(['first'])
  expect(warnings.join()).toContain(`--group ${name} --allow alter-configs`)
  await admin.createPartitions(name, 2)
  await cluster.client.producer().send({ topic: name, partition: 1, value: 'second' })
  expect(await failure).toMatchObject({ missing: [{ resourceName: name, operation: 'alter-configs' }] })
  await cluster.addApplication({ user: name, kind: 'queue', topics: [name], group: name })
  void client.queue({ group: name, topics: [name], value: text }).run(({ value }) => values.push(value))
  await expect.poll(() => values, LONG_WAIT).toEqual(['first', 'second'])
})

test.each(['names', 'a pattern'])(
  'a worker with %s does not join while it may not read one of its topics, so that restarts use up no deliveries',
  async (kind) => {
    const { name, client } = await reader()
    const other = `${name}-other`
    await admin.createTopic({ name: other })
    await cluster.addApplication({ user: name, kind: 'queue', topics: [name], group: name })
    // Grant `write` but not `read`. This implies `describe`, which is enough for the coordinator to accept the
    // subscription.
    await cluster.addApplication({ user: name, kind: 'producer', topics: [other] })
    const topics = kind === 'names' ? [name, other] : [new RegExp(`${name}(-other)?`)]
    await expect(client.queue({ group: name, topics }).run(() => undefined)).rejects.toMatchObject({
      principal: `User:${name}`,
      missing: [{ resourceType: 'topic', resourceName: other, operation: 'read' }],
    })
    expect(JSON.stringify(await admin.groups.list())).not.toContain(`"${name}"`)
  },
)

/** A format whose registry answers 403 until `grant` is called. */
function deniedFormat(): { value: Format<string>; grant(): void; loads(): number } {
  let [isGranted, loads] = [false, 0]
  const prepare = (): Promise<void> | undefined => {
    if (isGranted) return undefined
    loads++
    return Promise.reject(new RegistryError('cannot read schema 1', 403, 40301, 'grant it'))
  }
  const value = { ...text, prepareDecode: prepare, prepareEncode: prepare }
  return { value, grant: () => void (isGranted = true), loads: () => loads }
}

test('a 403 of the registry stops a consumer at once, and makes no record undecodable', async () => {
  const { name, client } = await reader()
  const { value, loads } = deniedFormat()
  const seen: unknown[] = []
  const consumer = client.consumer({ group: name, topics: [name], value, onUndecodable: (record) => seen.push(record) })
  await expect(consumer.run((record) => seen.push(record))).rejects.toSatisfy(isAuthorizationError)
  expect([seen, loads()]).toEqual([[], 1])
})

test('a 403 for the output of a transaction is not retried', async () => {
  const { name, client } = await reader()
  const { value, loads } = deniedFormat()
  await cluster.addApplication({ user: name, kind: 'producer', topics: [name], transactionalId: name })
  const running = client
    .consumer({ group: name, topics: [name] })
    .runInTransactions(client.producer({ transactionalId: name, value }), (_, transaction) =>
      transaction.send({ topic: name, value: 'out' }),
    )
  await expect(running).rejects.toSatisfy(isAuthorizationError)
  expect(loads()).toBe(1)
})

test('a worker keeps a job whose schema is denied, warns, and handles it at its first attempt after the grant', async () => {
  const { name, client, warnings } = await reader()
  const { value, grant } = deniedFormat()
  await cluster.addApplication({ user: name, kind: 'queue', topics: [name], group: name })
  const attempts: number[] = []
  void client.queue({ group: name, topics: [name], value }).run((_, { attempt }) => attempts.push(attempt))
  await expect.poll(() => warnings, LONG_WAIT).toEqual([expect.stringMatching(/grant it$/)])
  grant()
  await expect.poll(() => attempts, LONG_WAIT).toEqual([1])
})

test('a consumer that may not create its dead letter topic handles nothing, and names the ACL', async () => {
  const { name, client } = await reader()
  const deadLetter = `dead-${name}`
  await admin.acls.create([
    { principal: `User:${name}`, resourceType: 'topic', resourceName: deadLetter, operation: 'write' },
  ])
  const handled: unknown[] = []
  const running = client.consumer({ group: name, topics: [name] }).run({ deadLetter }, (record) => handled.push(record))
  await expect(running).rejects.toThrow(`--topic ${deadLetter} --allow create`)
  expect(handled).toEqual([])
})

test('a worker that may not write its dead letters takes no job, and names each missing ACL', async () => {
  const { name, client, warnings } = await reader()
  const topic = `__dead.${name}`
  const grant = (
    resourceType: 'topic' | 'group',
    resourceName: string,
    operation: 'alter-configs' | 'write' | 'create',
  ) => admin.acls.create([{ principal: `User:${name}`, resourceType, resourceName, operation }])
  await grant('group', name, 'alter-configs')
  const types: string[] = []
  const queue = client.queue({ group: name, topics: [name], onAcknowledged: ({ type }) => types.push(type) })
  void queue.run({ retry: { attempts: 1 } }, () => Promise.reject(new Error('no mail server')))
  for (const operation of ['write', 'create'] as const) {
    await expect.poll(() => warnings.join(), LONG_WAIT).toContain(`--topic ${topic} --allow ${operation}`)
    expect(queue.health().ready).toBe(false)
    expect(await admin.shareGroups.offsets(name)).toEqual([])
    await grant('topic', topic, operation)
  }
  await expect.poll(() => types, LONG_WAIT).toEqual(['accept'])
  expect(await cluster.records(topic)).toMatchObject([{ value: 'first' }])
})

test('sending back names the ACLs without which it cannot count the groups', async () => {
  const { name, client } = await reader()
  const dead = `${name}.dead`
  await cluster.client
    .consumer({ group: name, topics: [name], until: 'end' })
    .run({ deadLetter: dead }, () => Promise.reject(new Error('no mail server')))
  await admin.groups.alterOffsets(`${name}-audit`, [{ topic: name, partition: 0, offset: 1 }])
  const acls = aclsFor({ user: name, kind: 'send-back', topics: [name], deadLetterTopic: dead })
  const expectRefusal = async (granted: readonly string[], message: string): Promise<void> => {
    await admin.acls.create(acls.filter(({ resourceType }) => granted.includes(resourceType)))
    const sendBack = () => client.deadLetters.sendBack(dead, { origin: name }).catch((error: Error) => error.message)
    await expect.poll(sendBack, LONG_WAIT).toContain(message)
  }
  await expectRefusal(['topic', 'transactional-id'], '--cluster --allow describe')
  await expectRefusal(['cluster'], "--group '*' --allow describe")
  await expectRefusal(['group'], `${name} and ${name}-audit`)
})

test('no worker fetches before the leader knows where its group starts', async () => {
  await using own = await createTestCluster({ nodes: 3, properties: QUICK_COORDINATORS })
  const { leaderId: controller } = await own.client.admin.quorum.describe()
  const leader = (controller % 3) + 1
  await own.client.admin.createTopic({ name: 'jobs', assignments: [[leader]] })
  await own.send('jobs', [{ value: 'older than the group' }])
  // This call creates the internal topics.
  await own.client.admin.shareGroups.alterOffsets('earlier', [{ topic: 'jobs', partition: 0, offset: 0 }])
  await own.inSync(undefined, { timeoutMs: 60_000 })
  // The test will cut the link between the partition leader and the controller. Use several groups, so that some have a
  // coordinator that the leader can still reach.
  const groups = Array.from({ length: 9 }, (_, at) => `workers-${at}`)
  const served = new Set<string>()
  await using client = createClientIn(PROCESS, {
    ...own.connection,
    bootstrap: [own.bootstrap[controller - 1] as string],
  })
  own.cut(leader, controller)
  const changes = { 'share.auto.offset.reset': 'earliest' }
  await client.admin.configs.alter(groups.map((name) => ({ type: 'group', name, changes })))
  for (const group of groups) void client.queue({ group, topics: ['jobs'] }).run(() => served.add(group))
  await sleep(2_000)
  await own.heal()
  await expect.poll(() => [...served].toSorted(), LONG_WAIT).toEqual(groups)
})
