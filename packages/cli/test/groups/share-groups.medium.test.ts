import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, test } from 'vitest'
import { QUICK_COORDINATORS } from '../../../node/testing/test/quick-groups.ts'
import { connectTo, type Ended, jsonLines, run } from '../command.ts'

const cluster = await createTestCluster({ nodes: 1, properties: QUICK_COORDINATORS })
afterAll(() => cluster.close())
const { admin } = cluster.client

const NOT_EMPTY = { codeName: 'NON_EMPTY_GROUP' }
const LONG_TIMEOUT = { timeout: 60_000 }
const millrace = (line: string): Promise<Ended> => run([...line.split(' '), ...connectTo(cluster)])
const words = async (line: string): Promise<string> => (await millrace(line)).stdout.trim().replaceAll(/ +/g, ' ')

/** Creates a topic with three records, and a share group of the same name that starts at the second record. */
async function create(name: string): Promise<void> {
  await admin.createTopic({ name, partitions: 1 })
  await cluster.send(name, [{ value: 'a' }, { value: 'b' }, { value: 'c' }])
  expect(await millrace(`group reset-offsets ${name} --share --topic ${name} --to-offset 1`)).toMatchObject({ code: 0 })
}

test('a share group is created, listed, described, reset and deleted', async () => {
  await create('idle')
  expect(await words('group list --type share')).toMatch(/^idle Share/m)
  expect(await words('group describe idle')).toBe(
    'GROUP TOPIC PARTITION START-OFFSET LOG-END-OFFSET LAG #MEMBERS\nidle idle 0 1 3 2 0',
  )
  await millrace('group reset-offsets idle --all-topics --to-latest --dry-run')
  expect(jsonLines(await millrace('group reset-offsets idle --all-topics --shift-by -1 --json --yes'))).toEqual([
    { group: 'idle', topic: 'idle', partition: 0, newOffset: 0, done: true },
  ])
  expect(jsonLines(await millrace('group describe --all --json'))).toMatchObject([
    { group: 'idle', type: 'share', state: 'Empty', offsets: [{ currentOffset: 0, logEndOffset: 3, lag: 3 }] },
  ])
  expect(await millrace('group delete idle --yes')).toMatchObject({ code: 0 })
  expect((await millrace('group describe idle')).stderr).toContain('There is no group idle.')
})

test('the lag of a share group counts unfinished records, and a group with members is not changed', async () => {
  await create('busy')
  const { promise: released, resolve: release } = Promise.withResolvers<void>()
  const queue = cluster.client.queue({ group: 'busy', topics: ['busy'] })
  const running = queue.run({ concurrency: 2 }, async ({ offset }) => (offset === 1 ? released : undefined))
  await expect.poll(() => words('group describe busy'), LONG_TIMEOUT).toContain('busy busy 0 1 3 1 1')
  expect(await words('group describe busy --members --verbose')).toContain('busy:0')
  expect(await words('group describe busy --state')).toContain('Stable 1')
  expect((await millrace('group reset-offsets busy --all-topics --to-latest')).stderr).toContain('has 1 member')
  expect(await millrace('group delete busy --yes')).toMatchObject({ code: 1 })
  await expect(admin.groups.resetOffsets('busy', { to: 'latest' })).rejects.toMatchObject(NOT_EMPTY)
  await expect(admin.shareGroups.deleteOffsets('busy', ['busy'])).rejects.toMatchObject(NOT_EMPTY)
  release()
  await cluster.caughtUp('busy', { timeoutMs: LONG_TIMEOUT.timeout })
  await queue.close()
  await running
})

test('the admin client resets and deletes start offsets', async () => {
  await create('code')
  await admin.groups.resetOffsets('code', { to: 'earliest' })
  expect(await admin.shareGroups.offsetsOfAll(['code', 'unknown'])).toMatchObject([[{ offset: 0, lag: 3 }], []])
  await admin.shareGroups.deleteOffsets('code', ['code'])
  expect(await admin.groups.lag('code')).toEqual({ total: 0, partitions: [] })
})

test('--share refuses a consumer group', async () => {
  await admin.createTopic({ name: 'plain', partitions: 1 })
  await millrace('group reset-offsets plain --topic plain --to-earliest')
  const { stderr } = await millrace('group reset-offsets plain --share --all-topics --to-earliest')
  expect(stderr).toContain('Group plain is not a share group.')
})

test('a setting of a group that does not exist is changed, shown and deleted', async () => {
  const key = 'share.record.lock.duration.ms'
  await millrace(`group alter later --config ${key}=1m`)
  await expect
    .poll(async () => jsonLines(await millrace('group config later --json')), LONG_TIMEOUT)
    .toContainEqual({ group: 'later', key, value: '60000', source: 'group' })
  expect(await millrace(`group alter later --config ${key}=1`)).toMatchObject({ code: 1 })
  await millrace(`group alter later --delete-config ${key}`)
  await expect.poll(() => words('group config later'), LONG_TIMEOUT).toContain(`${key} 30000`)
})

test('a feature level is raised, and lowered only with --downgrade', async () => {
  expect(await words('cluster features share.version=2 --dry-run')).toContain('Nothing was changed.')
  expect(await words('cluster features')).toContain('share.version 1')
  expect(await words('cluster features share.version=2')).toBe('Set share.version to 2. It was 1.')
  await expect
    .poll(async () => jsonLines(await millrace('cluster features --json')), LONG_TIMEOUT)
    .toContainEqual(expect.objectContaining({ feature: 'share.version', level: 2 }))
  expect(await millrace('cluster features share.version=1')).toMatchObject({ code: 1 })
  expect(await millrace('cluster features share.version=1 --downgrade')).toMatchObject({ code: 0 })
})
