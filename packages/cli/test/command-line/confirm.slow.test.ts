import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, test } from 'vitest'
import { temporaryFiles } from '../apply/fixtures.ts'
import { connectTo, input, jsonLines, openInput, run, start } from '../command.ts'

const cluster = await createTestCluster({ acls: [], users: { janitor: 'pass' }, timeoutMs: 60_000 })
afterAll(() => cluster.close())
const { admin } = cluster.client
const { write } = temporaryFiles()
const terminal = ['stdin', 'stderr'] as const

const args = (line: string) => [...line.split(' '), ...connectTo(cluster)]
const script = (line: string) => run(args(line))
const answer = (line: string, typed: string) => start(args(line), { stdin: input([typed]), terminal }).ended
const exists = async (topic: string) => (await admin.listTopics()).some(({ name }) => name === topic)

/**
 * Creates a topic with three records and one scheduled record, plus a group of the same name that has read the first
 * record.
 */
async function createUsed(topic: string): Promise<void> {
  await admin.createTopic({ name: topic, partitions: 1 })
  const record = { topic, value: 'order' }
  await cluster.client.producer().sendAll([record, record, record, { ...record, deliverAfter: '1d', scheduleId: 'a' }])
  await admin.groups.alterOffsets(topic, [{ topic, partition: 0, offset: 1 }])
}

let count = 0
test.each([
  [
    'topic delete X',
    'topic list',
    /Up to 3 records[^]*1 scheduled record[^]*Group \S+ \(0 members\).* up to 2 records[^]*A producer wrote/,
  ],
  ['topic delete-records X --before offset:2', 'topic describe X', /Up to 2 records[^]*not read up to 1 record /],
  ['topic alter X --config retention.bytes=1', 'topic describe X', /records beyond 1 B.* \(about 3 records now\)/],
  ['topic alter X --partitions 2', 'topic describe X', /50% of the keys/],
  ['group delete X', 'group list', /will lose its offsets in used-/],
  ['group reset-offsets X --all-topics --to-latest', 'group describe X', /will skip up to 2 records/],
  ['scheduled cancel X a', 'scheduled list', /Record a \(due .*\) will not be delivered/],
  ['acl remove --user X --topic X --allow read', 'acl list', /This ACL will be removed: .*used-/],
  ['quota remove --user X', 'quota list', /producer_byte_rate of .* will no longer apply/],
  ['user remove X', 'user list', /no longer be able to log in as used-/],
])('%s shows its effects, and changes nothing until the user agrees', async (template, view, effects) => {
  const name = `used-${++count}`
  await createUsed(name)
  await script(`acl add --user ${name} --topic ${name} --allow read`)
  await script(`quota set --user ${name} producer_byte_rate=1MB`)
  await run(args(`user add ${name}`), input(['a long password\n']))
  const line = template.replaceAll('X', name)
  const state = async () => (await script(view.replaceAll('X', name))).stdout
  const before = await state()
  expect(await script(`${line} --dry-run --yes`)).toMatchObject({ code: 0 })
  for (const typed of ['n\n', '\n', ''])
    expect(await answer(line, typed)).toEqual({ code: 1, stdout: '', stderr: expect.stringMatching(effects) })
  expect(await state()).toBe(before)
  expect(await answer(line, 'y\n')).toMatchObject({ code: 0 })
  expect(await state()).not.toBe(before)
})

test('a declined schema deletion does not blame the registry', async () => {
  await using own = await createTestCluster({ registry: true, timeoutMs: 60_000 })
  const line = ['schema', 'delete', 'orders-value', '--permanent', '--registry', own.registry]
  const { code, stderr } = await start(line, { stdin: input(['n\n']), terminal }).ended
  expect([code, stderr]).toEqual([1, expect.stringMatching(/never be decoded[^]*add --yes\.\n$/)])
})

test('an open transaction survives a dry run and a declined abort', async () => {
  await admin.createTopic({ name: 'ledger' })
  await cluster.client.producer({ transactionalId: 'books' }).transaction(async (transaction) => {
    await transaction.send({ topic: 'ledger', value: 'entry' })
    expect((await script('transaction abort books --dry-run')).stdout).toContain('uncommitted records in ledger')
    expect(await answer('transaction abort books', 'n\n')).toMatchObject({ code: 1 })
  })
  expect(await cluster.records('ledger', { count: 1 })).toHaveLength(1)
})

test('--yes and harmless changes skip the prompt, a script needs --yes, and a dry run supports JSON', async () => {
  await admin.createTopics([{ name: 'first' }, { name: 'second' }])
  expect(await answer('topic alter first --config retention.ms=30d', '')).toMatchObject({ code: 0, stderr: '' })
  expect(jsonLines(await script('topic delete first --dry-run --json'))).toEqual([
    { dryRun: true, effects: expect.any(Array) },
  ])
  expect(await script('topic alter first --config retention.ms=60d')).toMatchObject({ code: 0, stderr: '' })
  const stderr = expect.stringMatching(/^Topic first will be deleted[^]*no terminal[^]*add --yes/)
  expect(await script('topic delete first')).toMatchObject({ code: 1, stderr })
  expect(await script('topic delete first --yes')).toMatchObject({ code: 0, stdout: 'Deleted topic first.\n' })
  expect(await answer('topic delete second --yes', '')).toMatchObject({ code: 0, stdout: 'Deleted topic second.\n' })
})

test('a confirmation does not apply to a topic that was recreated while the prompt was open', async () => {
  await admin.createTopic({ name: 'reused' })
  const stdin = openInput('')
  const command = start(args('topic delete reused'), { stdin, terminal })
  await command.stderr.until('[y/N]')
  await admin.deleteTopic('reused')
  await admin.createTopic({ name: 'reused' })
  stdin.write('y\n')
  expect(await command.ended).toMatchObject({ code: 1, stderr: expect.stringContaining('was recreated') })
  expect(await exists('reused')).toBe(true)
})

test('a user who may only delete is told what is unknown', async () => {
  await createUsed('private')
  await script('acl add --user janitor --topic private --allow delete')
  const line = ['topic', 'delete', 'private', ...connectTo(cluster.login('janitor'))]
  const ended = await start(line, { stdin: input(['y\n']), terminal }).ended
  expect(ended).toMatchObject({ code: 0, stderr: expect.stringContaining('Its scheduled records are unknown') })
})

test('no command or call deletes a protected topic, its schedule or its records', async () => {
  await createUsed('safe')
  await script('topic alter safe --config delete.protection=true')
  const file = write('topics: { unrelated: }\ndelete: { topics: [safe] }')
  const lines = ['topic delete safe', 'topic delete __scheduled.safe', 'topic delete-records safe --before latest']
  for (const line of [...lines, ...lines.map((text) => `${text} --dry-run`), `apply ${file} --yes --allow data-loss`]) {
    const { code, stderr } = await script(line)
    expect([line, code === 0, stderr]).toEqual([line, false, expect.stringContaining('delete.protection=true')])
  }
  const { topicId } = await admin.describeTopic('safe')
  await expect(admin.deleteTopic({ topicId })).rejects.toMatchObject({ codeName: 'POLICY_VIOLATION' })
  expect(await cluster.records('safe')).toHaveLength(3)
  expect(await exists('unrelated')).toBe(false)
  await script('topic alter safe --config delete.protection=false')
  expect(await script('topic delete safe --yes')).toMatchObject({ code: 0 })
})

test('the retention of a protected topic can be lowered only by lifting the protection', async () => {
  await admin.createTopic({ name: 'guarded', configs: { 'delete.protection': 'true' } })
  const alter = (config: string) => script(`topic alter guarded --yes --config ${config}`)
  expect(await alter('retention.ms=1h')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('delete.protection'),
  })
  for (const config of ['retention.ms=30d', 'retention.ms=1h --config delete.protection=false', 'retention.ms=1000'])
    expect(await alter(config)).toMatchObject({ code: 0, stderr: '' })
})

test('with a bucket, a deletion whose restore point fails needs a second confirmation', async () => {
  const topics = { scratch: { configs: { 'backup.enable': 'false' } }, orders: {} }
  await using backedUp = await createTestCluster({ tieredStorage: true, topics, timeoutMs: 60_000 })
  const remove = (topic: string, stdin: ReturnType<typeof input>) =>
    start(['topic', 'delete', topic, ...connectTo(backedUp)], { stdin, terminal })
  for (const [typed, code] of [
    ['n\n', 1],
    ['y\n', 0],
  ] as const) {
    const stdin = openInput('y\n')
    const command = remove('scratch', stdin)
    await command.stderr.until('Delete it anyway?')
    stdin.write(typed)
    expect(await command.ended).toMatchObject({ code })
  }
  expect(await remove('scratch', input([])).ended).toMatchObject({ code: 1 })
  expect(await remove('orders', input(['y\n'])).ended).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('millrace topic undelete orders'),
  })
})
