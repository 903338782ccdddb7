import { createClient } from '@millrace/client'
import type { TestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import {
  failBack,
  movedTopics,
  moveProgress,
  planMove,
  promote,
  promoteWithoutSource,
  startMove,
  verifyMove,
} from '../src/index.ts'
import { besides, replacing, smallCluster, sourceFile } from './sites.ts'

const POLL = { timeout: 60_000, interval: 50 }
const SCHEDULE = '__scheduled.emails'
const RETRIES = ['__retry.mailer', '__scheduled.__retry.mailer']

const schedule = ({ client }: TestCluster, scheduleId: string, deliverAfter: '1h' | '9h' = '1h', topic = 'emails') =>
  client.producer().send({ topic, value: scheduleId, scheduleId, deliverAfter })
const values = async (cluster: TestCluster, topic = 'emails') =>
  (await cluster.records(topic)).map(({ value }) => value)
const enable = ({ client }: TestCluster, value: 'true' | 'false', topic = 'emails') =>
  client.admin.alterTopicConfigs(topic, { 'scheduler.enable': value })
const cutOver = (source: TestCluster, target: TestCluster, ...topics: string[]) =>
  promote(source.client, target.client, { topics, quietMs: 0 })
const back = async (source: TestCluster, target: TestCluster) =>
  failBack({ source: source.client, target: target.client }, await movedTopics(target.client), { quietMs: 0 })

async function untilCopied(source: TestCluster, target: TestCluster): Promise<void> {
  const isCopied = async () => (await moveProgress(source.client, target.client)).every(({ missing }) => missing === 0)
  await expect.poll(isCopied, POLL).toBe(true)
}

/** Fails the record `job`, so that its retry is scheduled an hour ahead. */
async function failJob(cluster: TestCluster): Promise<void> {
  await cluster.send('emails', [{ value: 'job' }])
  const consumer = cluster.client.consumer({ group: 'mailer', topics: ['emails'] })
  const running = consumer.run({ retry: { delays: ['1h'] } }, () => Promise.reject(new Error('busy')))
  await expect
    .poll(() => cluster.client.admin.groups.offsets('mailer'), POLL)
    .toContainEqual(expect.objectContaining({ topic: 'emails', offset: 1 }))
  await consumer.close()
  await running
}

test('a topic moves with its schedule, and exactly one side delivers each record', async () => {
  await using source = await smallCluster({ topics: { emails: {}, other: {} } })
  await using target = await besides(source)
  await source.client.admin.createTopic({ name: '__undeliverable.emails' })
  await Promise.all([schedule(source, 'early'), schedule(source, 'late', '9h'), schedule(source, 'x', '9h', 'other')])
  const options = { topics: ['emails'], prefix: 'eu.' }
  expect((await planMove(source.client, target.client, options)).notes).toContainEqual(
    expect.objectContaining({ message: expect.stringContaining(`${SCHEDULE}, __undeliverable.emails.`) as string }),
  )
  const copies = ['__scheduled.eu.emails', '__undeliverable.eu.emails', 'eu.emails']
  expect(await startMove(source.client, target.client, options)).toEqual({ created: copies, known: [], refused: [] })
  await untilCopied(source, target)
  await target.advance('2h')
  expect(await values(target, 'eu.emails')).toEqual([])
  await source.advance('2h')
  await untilCopied(source, target)

  expect((await cutOver(source, target, 'eu.emails')).problems).toEqual([
    expect.stringMatching(/at the source: millrace topic alter emails --config scheduler.enable=false$/),
  ])
  await enable(source, 'false')
  await expect.poll(() => cutOver(source, target, 'eu.emails'), POLL).toMatchObject({ problems: [], promoted: copies })
  await Promise.all([source.advance('8h'), target.advance('8h')])
  await expect.poll(() => values(target, 'eu.emails'), POLL).toEqual(['early', 'late'])
  expect(await values(source)).toEqual(['early'])
  const clusters = { source: source.client, target: target.client }
  for await (const result of verifyMove(clusters, await movedTopics(target.client)))
    expect(result.difference).toBeNull()
  expect((await back(source, target)).problems).toContainEqual(expect.stringContaining('keep its scheduler stopped'))
})

test('a schedule that appears after the start is copied, and goes back with its topic', async () => {
  await using source = await smallCluster({ topics: { emails: {} } })
  await using target = await besides(source)
  await startMove(source.client, target.client, { topics: [] })
  await schedule(source, 'cancelled')
  await enable(source, 'false')
  await expect.poll(async () => (await cutOver(source, target, 'emails')).promoted, POLL).toEqual([SCHEDULE, 'emails'])

  await schedule(target, 'new')
  await target.client.producer().cancel({ topic: 'emails', scheduleId: 'cancelled' })
  await enable(source, 'true')
  expect(await back(source, target)).toMatchObject({
    records: 0,
    problems: [expect.stringContaining('Run here: millrace'), expect.stringContaining('Run at the source: millrace')],
  })
  await Promise.all([enable(source, 'false'), enable(target, 'false')])
  await expect.poll(() => back(source, target), POLL).toMatchObject({ records: 2, problems: [] })
  await enable(source, 'true')
  await source.advance('2h')
  await expect.poll(() => values(source), POLL).toEqual(['new'])
})

test('the nodes copy new schedules and retry topics, so that a failover has their records', async () => {
  await using source = await smallCluster({ topics: { emails: {} } })
  await using target = await besides(source)
  await startMove(source.client, target.client, { topics: ['emails'] })
  await failJob(source)
  await schedule(source, 'reminder')
  const names = async () => (await movedTopics(target.client)).map(({ name }) => name)
  await expect.poll(names, POLL).toEqual([...RETRIES, SCHEDULE, 'emails'])
  await untilCopied(source, target)
  await expect.poll(() => target.client.admin.groups.offsets('mailer'), POLL).not.toEqual([])

  expect(await promoteWithoutSource(target.client, ['emails'])).toEqual([...RETRIES, SCHEDULE, 'emails'])
  await target.advance('2h')
  await expect.poll(() => values(target), POLL).toEqual(['job', 'reminder'])
  await expect.poll(() => values(target, '__retry.mailer'), POLL).toEqual(['job'])
}, 120_000)

test('retry topics move with their groups, once these have stopped', async () => {
  await using source = await smallCluster({ topics: { emails: {}, '__retry.other': {} } })
  await using target = await besides(source)
  await failJob(source)
  const { created } = await startMove(source.client, target.client, { topics: ['emails'] })
  expect(created).toEqual([...RETRIES, 'emails'])
  await untilCopied(source, target)
  await enable(source, 'false', '__retry.mailer')
  const consumer = source.client.consumer({ group: 'mailer', topics: ['emails'] })
  const running = consumer.run(() => {})
  await expect.poll(() => source.client.admin.groups.list(), POLL).toMatchObject([{ state: 'Stable' }])
  expect((await cutOver(source, target, 'emails')).problems).toEqual([expect.stringContaining('still has members')])
  await consumer.close()
  await running
  expect(await cutOver(source, target, 'emails')).toMatchObject({ problems: [], promoted: created })
})

test('another topic with the name of a copy gets no schedule, and waiting retries block the promotion', async () => {
  await using source = await smallCluster({ topics: { emails: {} } })
  await using target = await besides(source)
  await target.client.admin.createTopic({ name: '__retry.mailer' })
  await failJob(source)
  expect(await startMove(source.client, target.client, { topics: [] })).toMatchObject({
    created: ['emails'],
    refused: RETRIES.map((topic) => ({ topic })),
  })
  await untilCopied(source, target)
  expect((await cutOver(source, target)).problems).toEqual([expect.stringContaining('has waiting records, but')])
  await source.advance('2h')
  await source.records('__retry.mailer', { count: 1 })
  expect((await cutOver(source, target)).problems).toEqual([
    expect.stringMatching(/^__retry.mailer has waiting records/),
  ])
  const consumer = source.client.consumer({ group: 'mailer', topics: ['emails'] })
  await consumer.run({ retry: { delays: ['1h'] } }, () => void consumer.close())
  await expect.poll(() => cutOver(source, target), POLL).toMatchObject({ problems: [], promoted: ['emails'] })
})

test('a promotion with a prefix waits until the retries are handled', async () => {
  await using source = await smallCluster({ topics: { emails: {} } })
  await using target = await besides(source)
  await failJob(source)
  const { created } = await startMove(source.client, target.client, { topics: ['emails'], prefix: 'eu.' })
  expect(created).toEqual([...RETRIES, 'eu.emails'])
  await untilCopied(source, target)
  const refusal = expect.stringContaining('cannot move with a prefix')
  expect((await cutOver(source, target)).problems).toContainEqual(refusal)
  await source.advance('2h')
  expect((await cutOver(source, target)).problems).toContainEqual(refusal)
  const consumer = source.client.consumer({ group: 'mailer', topics: ['emails'] })
  await consumer.run({ retry: { delays: ['1h'] } }, () => void consumer.close())
  await expect.poll(() => cutOver(source, target), POLL).toMatchObject({ problems: [], promoted: created })
})

test('on Apache Kafka, the group of millrace scheduler shows whether the source delivers', async () => {
  await using source = await smallCluster({ topics: { emails: {} } })
  await using target = await besides(source)
  await schedule(source, 'reminder')
  await startMove(source.client, target.client, { topics: [] })
  await untilCopied(source, target)
  const group = { groupId: 'millrace-scheduler', protocolType: 'millrace-scheduler', type: 'classic', state: 'Stable' }
  const kafka = replacing(source.client, { list: async (filter) => (filter === undefined ? [group] : []) })
  const { admin } = source.client
  kafka.admin.describeTopic = async (name) => ({ ...(await admin.describeTopic(name)), internal: false })
  const attempt = () => promote(kafka, target.client, { topics: [], quietMs: 0 })
  expect((await attempt()).problems).toEqual([expect.stringContaining('Stop millrace scheduler at the source')])
  group.state = 'Empty'
  expect(await attempt()).toMatchObject({ problems: [], note: expect.stringContaining('delivered twice') as string })
})

test('the plan names a retry topic that the source hides', async () => {
  await using source = await smallCluster({ acls: [], topics: { emails: {} } })
  await source.addApplication({ kind: 'queue', topics: ['emails'], group: 'mailer', retryTopic: '__retry.mailer' })
  const login = await source.addApplication({ kind: 'migration', topics: ['emails'] })
  await using target = await smallCluster({ properties: { 'migration.source.config': sourceFile(login) } })
  await using mover = createClient(login.connection)
  const { notes } = await planMove(mover, target.client, { topics: [] })
  expect(notes.map(({ message }) => message)).toContainEqual(expect.stringMatching(/hides .*: __retry.mailer/))
})
