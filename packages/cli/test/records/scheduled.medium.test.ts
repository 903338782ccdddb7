import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, test } from 'vitest'
import { avro, temporaryFiles } from '../apply/fixtures.ts'
import { connectTo, input, jsonLines, run, runConfirmed } from '../command.ts'
import { manualCommands } from './delayed-delivery-page.ts'

const cluster = await createTestCluster({ registry: true, timeoutMs: 60_000 })
afterAll(() => cluster.close())

const { client } = cluster
const { write } = temporaryFiles()
const millrace = (line: string, ...more: string[]) => run([...line.split(' '), ...more, ...connectTo(cluster)])
const topicNames = async () => (await client.admin.listTopics()).map(({ name }) => name)

test('the commands of the manual deliver the released record, and not the cancelled one', async () => {
  const outputs: string[] = []
  for (const args of manualCommands('See what is waiting')) {
    const { code, stdout, stderr } = await runConfirmed([...args, ...connectTo(cluster)])
    expect({ code, stderr }).toMatchObject({ code: 0 })
    outputs.push(stdout)
  }
  expect(outputs.slice(2)).toEqual(
    [
      /^Scheduled welcome-8 for 2\S+Z\.\n$/,
      /^TOPIC +WAITING +OVERDUE.*\nemails +2 +0 /,
      /\nreminder-7 +\S+Z +in \d+ min.* ada +Please pay\nwelcome-8 .* bob +Welcome\n$/,
      /^ID +reminder-7\nTopic +emails\nDue .*\nScheduled .*\nKey +ada\nValue +Please pay\n$/,
      /^Released reminder-7\.\n$/,
      /^Cancelled welcome-8\.\n$/,
    ].map((pattern) => expect.stringMatching(pattern)),
  )
  expect(await cluster.records('emails', { count: 1 })).toMatchObject([
    { key: 'ada', value: 'Please pay', headers: [] },
  ])
  await expect.poll(async () => (await millrace('scheduled list emails')).stderr).toBe('0 records are waiting.\n')
})

test('each line of the input is scheduled, and --json has the records in the order of their delivery', async () => {
  await client.admin.createTopic({ name: 'lines' })
  const dueMs = Date.now() + 3_600_000
  const at = ['--deliver-at', new Date(dueMs).toISOString()]
  const single = jsonLines(await millrace('produce lines --json --value last --deliver-after 2h'))
  await run(['produce', 'lines', '-H', 'a=1', ...at, ...connectTo(cluster)], input(['one\ntwo\n']))
  const listed = jsonLines(await millrace('scheduled list lines --json'))
  const common = { topic: 'lines', dueMs, key: null, headers: [{ key: 'a', value: '1' }] }
  expect(listed).toMatchObject([{ ...common, value: 'one' }, { ...common, value: 'two' }, ...single])
  expect(await millrace('scheduled list lines --limit 1')).toMatchObject({
    stderr: '3 records are waiting.\nThere are more records. --limit 0 lists all.\n',
  })
  expect(jsonLines(await millrace('scheduled list --json'))).toContainEqual(
    expect.objectContaining({ topic: 'lines', waiting: 3, overdue: 0, firstDueMs: dueMs, unread: null }),
  )
})

test('show decodes a value with the schema of the topic', async () => {
  await client.admin.createTopic({ name: 'typed' })
  const schema = write(avro('Mail', { name: 'to', type: 'string' }), 'mail.avsc')
  const { registry } = cluster
  const options = '--value {"to":"ada"} --deliver-after 1h --schedule-id a --registry'
  expect(await millrace(`produce typed ${options}`, registry, '--schema', schema)).toMatchObject({ code: 0 })
  expect((await millrace('scheduled show typed a --registry', registry)).stdout).toMatch(/Value +\{"to":"ada"\}/)
})

test('an unknown topic or ID is an error that changes nothing, and reading creates no schedule topic', async () => {
  await client.admin.createTopics([{ name: 'plain' }, { name: 'kept' }])
  await millrace('produce kept --value x --deliver-after 1h --schedule-id a')
  for (const [line, problem] of [
    ['scheduled list missing', 'There is no topic missing'],
    ['scheduled list __scheduled.plain', 'There is no topic __scheduled.plain'],
    ['scheduled cancel missing a', 'There is no topic missing'],
    ['scheduled show plain a', 'No record is waiting for plain with the ID "a"'],
    ['scheduled cancel kept a b', 'No record is waiting for kept with the ID "b"'],
    ['scheduled release kept a b', 'No record is waiting for kept with the ID "b"'],
    ['produce missing --value x --deliver-after 1h', 'topic missing: the topic does not exist'],
  ] as const)
    expect(await millrace(line)).toMatchObject({ code: 1, stdout: '', stderr: expect.stringContaining(problem) })
  expect(await millrace('scheduled list plain')).toMatchObject({ code: 0, stdout: '' })
  expect((await millrace('scheduled list kept')).stdout).toMatch(/\na +\S+ +in /)
  expect((await topicNames()).filter((name) => /plain|missing/.test(name))).toEqual(['plain'])
})

test.each([
  ['produce t --deliver-after 30', '"30" is not a duration'],
  ['produce t --deliver-at soon', '"soon" is not a time'],
  ['produce t --deliver-at 0 --deliver-after 1s', 'cannot be used with'],
  ['produce t --value x --schedule-id a', '--schedule-id needs a due time'],
  ['produce t --deliver-after 1s --schedule-id a', '--schedule-id needs --value'],
  ['scheduled release t', 'either the IDs of records or --all'],
  ['scheduled release t a --all', 'either the IDs of records or --all'],
  ['scheduler a,b', 'Records cannot be scheduled for "a,b"'],
])('%s is a usage error', async (line, problem) => {
  expect(await millrace(line)).toMatchObject({ code: 2, stderr: expect.stringContaining(problem) })
})

test('millrace scheduler refuses to run on Millrace', async () => {
  await using fresh = await createTestCluster({ topics: { emails: {} } })
  // Run twice, to cover both cases: before and after a schedule topic exists.
  for (let attempt = 0; attempt < 2; attempt++)
    expect(await run(['scheduler', '*', ...connectTo(fresh)])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('nodes deliver scheduled records themselves'),
    })
})

test('cluster files omit the topics of delayed delivery, and a plan says that they are deleted', async () => {
  await client.admin.createTopics([{ name: 'old' }, { name: 'unlisted' }, { name: '__retry.mailer' }])
  await millrace('produce old --value x --deliver-after 1h')
  const exported = await millrace('export')
  expect(exported.stdout).toContain('old:')
  expect(exported.stdout).not.toContain('__')
  const { stdout: plan } = await millrace('plan', write({ owns: ['*'], delete: { topics: ['old'] } }))
  expect(plan).toContain('all its records are deleted, and so are those scheduled for it')
  expect(plan).toContain('unlisted')
  expect(plan).not.toContain('__')
})
