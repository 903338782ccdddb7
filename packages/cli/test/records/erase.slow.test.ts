import { promisify } from 'node:util'
import { createClient, NonRetriableError, retryTopic, text } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { expectIntactReplicas } from '../../../node/testing/test/intact-replicas.ts'
import { avro, temporaryFiles } from '../apply/fixtures.ts'
import { connectTo, input, run } from '../command.ts'
import { contents, erase, ERASED, KEPT, readFiles, searchNodes, WAIT, withoutErased } from '../erased-files.ts'

const ALL = [1, 2, 3]
const PEOPLE = [
  { key: 'ada', value: ERASED },
  { key: 'grace', value: KEPT },
  { key: 'ada', value: ERASED },
]
const ADA = ['--topic', 'people', '--key', 'ada']
const { write } = temporaryFiles()
const start = (nodes: number, properties = {}) =>
  createTestCluster({ nodes, topics: { people: { records: PEOPLE } }, properties, timeoutMs: 40_000 })
const millrace = (cluster: TestCluster, ...args: string[]) => run([...args, ...connectTo(cluster)])

test('no file keeps the records, whatever their batch, and all other records keep their offsets', async () => {
  await using cluster = await createTestCluster({ nodes: 3, topics: { people: { partitions: 2 } }, timeoutMs: 40_000 })
  const records = [...PEOPLE, { key: null, value: KEPT }, { key: 'adam', value: KEPT }, { key: 'a/1', value: ERASED }]
  const batch = records.map((record) => ({ ...record, topic: 'people' }))
  for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)
    await cluster.client.producer({ compression }).sendAll(batch)
  const [plain, transactional] = [cluster.client.producer(), cluster.client.producer({ transactionalId: 'app' })]
  await plain.send({ topic: 'people', key: 'ada', value: ERASED })
  const aborted = transactional.transaction(async (tx) => {
    await tx.sendAll(batch)
    throw new Error('abort')
  })
  await expect(aborted).rejects.toThrow('abort')
  const before = await contents(cluster, 'people')
  expect(await searchNodes(cluster, ALL)).toContainEqual(expect.stringContaining('journal'))
  expect(await cluster.client.admin.previewErasure({ topic: 'people', keys: ['ada'] })).toMatchObject({ records: 13 })
  await transactional.transaction(async (tx) => {
    await tx.sendAll(batch.filter(({ value }) => value === ERASED))
    expect(await erase(cluster, ...ADA, '--prefix', 'a/')).toMatchObject([
      { topic: 'people', keys: 1, prefixes: 1, stage: 'expired', cleanBrokers: ALL },
    ])
    expect(await searchNodes(cluster, ALL)).toEqual([])
  })
  expect(await contents(cluster, 'people')).toEqual(withoutErased(before))
  await expectIntactReplicas(cluster.client)

  for (const node of ALL) cluster.kill(node)
  await Promise.all(ALL.map((node) => cluster.start(node)))
  await plain.send({ topic: 'people', key: 'ada', value: 'again' })
  const after = await contents(cluster, 'people')
  expect(after.filter((line) => !line.endsWith('again'))).toEqual(withoutErased(before))
  expect(after).toHaveLength(withoutErased(before).length + 1)
  expect(await searchNodes(cluster, ALL)).toEqual([])
})

test('a compacted topic gets a tombstone for each key, in the partition that has it', async () => {
  const records = [0, 1].flatMap((partition) => PEOPLE.map((record) => ({ ...record, partition })))
  const people = { partitions: 3, configs: { 'cleanup.policy': 'compact' }, records }
  await using cluster = await createTestCluster({ topics: { people } })
  await erase(cluster, '--topic', 'people', '--prefix', 'ad')
  await erase(cluster, ...ADA)
  expect(await contents(cluster, 'people')).toEqual(
    [0, 1].flatMap((partition) => [`${partition}@1 grace=${KEPT}`, `${partition}@3 ada=null`]),
  )
})

test('the receipt waits for a broker that is down, and a new replica gets no erased record', async () => {
  await using cluster = await start(3)
  cluster.kill(3)
  const [{ id } = expect.unreachable()] = await erase(cluster, ...ADA, '--no-wait')
  const status = async () => (await cluster.client.admin.describeErasures({ ids: [id] }))[0]
  await expect.poll(status, WAIT).toMatchObject({ cleanBrokers: [1, 2], pendingBrokers: [3], finishedAt: null })
  expect((await millrace(cluster, 'erase', '--status')).stdout).toMatch(/Not finished[^]*Broker 3: it does not respond/)
  await cluster.start(3)
  await expect.poll(status, WAIT).toMatchObject({ stage: 'expired' })
  expect(await searchNodes(cluster, ALL)).toEqual([])
  cluster.kill(2)
  await cluster.start(2, { wipe: true })
  await cluster.inSync()
  expect(await searchNodes(cluster, ALL)).toEqual([])
  await expectIntactReplicas(cluster.client)
})

test('set-aside files lose the records and keep the others, and an offline directory is not clean', async () => {
  await using cluster = await start(1, { 'log.dirs': '/data,/more' })
  await cluster.client.admin.logDirs.move([{ topic: 'people', partition: 0, broker: 1, path: '/more' }])
  const onMore = (wanted = ERASED) => searchNodes(cluster, [1], { directory: '/more', text: wanted })
  await expect.poll(() => onMore(), WAIT).toContainEqual(expect.stringMatching(/^1:\/more\/people-0\/.*log$/))
  await cluster.stop(1)
  const disk = cluster.disk(1)
  const files = await readFiles(disk, '/more/people-0')
  for (const path of ['/more/stray', '/more/stray/people-0']) await promisify(disk.mkdir.bind(disk))(path)
  for (const [path, bytes] of files)
    for (const copy of [path.replace('/more', '/more/stray'), ...(path.endsWith('.log') ? [`${path}.damaged`] : [])]) {
      const file = disk.openBlocking(copy, 'create')
      file.appendBlocking([bytes, ...(copy.endsWith('.damaged') ? [Buffer.from(ERASED)] : [])])
      await promisify(file.close.bind(file))()
    }
  await cluster.start(1)
  await erase(cluster, ...ADA)
  expect([...(await searchNodes(cluster, [1])), ...(await onMore())]).toEqual([])
  expect(await onMore(KEPT)).toHaveLength(3)

  await cluster.client.admin.createTopic({ name: 'other', partitions: 2 })
  await cluster.client.admin.logDirs.move(
    [0, 1].map((partition) => ({ topic: 'other', partition, broker: 1, path: '/data' })),
  )
  await expect.poll(async () => [...(await readFiles(disk, '/more')).keys()].join(), WAIT).not.toMatch(/other-\d\//)
  cluster.failDisk(1, '/more')
  const { id } = await cluster.client.admin.erase({ topic: 'other', keys: ['ada'] })
  await expect
    .poll(() => cluster.client.admin.describeErasures({ ids: [id] }), WAIT)
    .toMatchObject([{ stage: 'logs', problems: [{ broker: 1, message: expect.stringContaining('offline') }] }])
})

test('a key is erased in all its forms, and from retries, dead letters and schedules', async () => {
  await using cluster = await createTestCluster({ registry: true, topics: { people: {}, pets: {}, dead: {} } })
  const { client, registry } = cluster
  const schema = write(avro('Id', { name: 'id', type: 'string' }, { name: 'n', type: 'int' }), 'id.avsc')
  const produce = [
    'produce',
    'people',
    '-K',
    '|',
    '--key-schema',
    schema,
    '--registry',
    registry,
    ...connectTo(cluster),
  ]
  expect(await run(produce, input([`{"id":"ada","n":1}|${ERASED}\n`]))).toMatchObject({ code: 0 })
  await cluster.send('people', [
    ...PEOPLE,
    ...['"ada"', '{ "n": 1, "id": "ada" }'].map((key) => ({ key, value: ERASED })),
  ])
  await cluster.send('pets', [{ key: 'ada', value: 'a cat' }])
  for (const { key, value } of PEOPLE) await client.producer().send({ topic: 'people', key, value, deliverAfter: '1h' })
  const fail = (group: string) =>
    client.consumer({ group, topics: ['people', 'pets'], from: 'earliest', value: text, until: 'end' })
  await fail('mail').run({ deadLetter: 'dead' }, () => Promise.reject(new NonRetriableError('no address')))
  await fail('sms').run({ retry: { delays: ['1h'] } }, () => Promise.reject(new Error('busy')))
  for (const topic of ['dead', `__scheduled.${retryTopic('sms')}`])
    expect(await contents(cluster, topic)).toContainEqual(expect.stringContaining(ERASED))

  const args = ['--topic', 'people', '--keys-from', write('ada\n{"id":"ada","n":1}\n', 'keys.txt')]
  args.push('--dead-letter-topic', 'dead', '--registry', registry)
  expect((await millrace(cluster, 'erase', ...args, '--dry-run')).stdout).toContain('Topic people will lose 5 records.')
  expect(await millrace(cluster, 'erase', ...args)).toMatchObject({ stderr: expect.stringContaining('--yes') })
  expect(await client.admin.describeErasures()).toEqual([])
  await erase(cluster, ...args)
  expect(await searchNodes(cluster, [1])).toEqual([])
  await cluster.advance('2h')
  const values = async (topic: string) => (await cluster.records(topic)).map(({ value }) => String(value)).toSorted()
  await expect.poll(() => values('people'), WAIT).toEqual([KEPT, KEPT])
  for (const topic of ['dead', retryTopic('sms')]) await expect.poll(() => values(topic), WAIT).toEqual([KEPT, 'a cat'])
})

test('the audit log and the metadata name no key, and some topics are refused', async () => {
  const topics = { people: {}, kept: { configs: { 'delete.protection': 'true' } } }
  await using cluster = await createTestCluster({ topics, properties: { 'changes.topic.enable': 'true' } })
  await erase(cluster, '--topic', 'people', '--key', ERASED, '--prefix', ERASED)
  await expect
    .poll(() => contents(cluster, '__changes').catch(String), WAIT)
    .toContainEqual(expect.stringContaining('"erase"'))
  expect(await searchNodes(cluster, [1])).toEqual([])
  await using client = createClient(cluster.connection)
  await expect(client.admin.erase({ topic: '__changes', keys: ['a'] })).rejects.toThrow('internal topic')
  await expect(client.admin.erase({ topic: 'kept', keys: ['a'] })).rejects.toThrow('delete.protection')
  await expect(client.admin.erase({ topic: 'people' })).rejects.toThrow('1 to 10000 keys')
  await expect(client.admin.erase({ topic: 'people', prefixes: [''] })).rejects.toThrow('empty prefix')
  await expect(client.admin.erase({ topic: 'none', keys: ['a'] })).rejects.toThrow('does not exist')
})

test('a key that is mistyped, or saved with more on its line, does not pass for erased', async () => {
  await using cluster = await start(1)
  const from = (list: string) => ['erase', '--yes', '--topic', 'people', '--keys-from', write(list, 'keys.txt')]
  for (const line of ['ada ', '\tada', 'ada\u00A0', '\u200Bada', 'a\0d\0a', 'ada\tLovelace'])
    expect(await millrace(cluster, ...from(`bob\n${line}\n`))).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('keys.txt, line 2'),
    })
  expect((await millrace(cluster, ...from('\n'))).stderr).toContain('keys.txt has no keys')
  expect(await cluster.client.admin.describeErasures()).toEqual([])
  const { stderr } = await millrace(cluster, ...from('customer\r\n"ada"\r\n \r\ngrace,\r\n'), '--prefix', 'bo')
  expect(stderr).toMatch(/No record has 3 of the 4 keys and prefixes: line 1, line 4 and --prefix no\. 1\./)
  expect(await contents(cluster, 'people')).toEqual([`0@1 grace=${KEPT}`])
  await cluster.send('people', [{ key: 'ada ', value: ERASED }])
  expect((await millrace(cluster, ...from('"ada "'))).stderr).not.toContain('No record')
  expect(await contents(cluster, 'people')).toEqual([`0@1 grace=${KEPT}`])
})

test('a queue goes on when the jobs that its worker holds are erased', async () => {
  await using cluster = await start(1)
  await cluster.send('people', [{ key: 'ada', value: ERASED }])
  const [seen, erased] = [[] as unknown[], Promise.withResolvers<void>()]
  const queue = cluster.client.queue({ group: 'mail', topics: ['people'], from: 'earliest', value: text })
  const running = queue.run({ concurrency: 9, retry: { attempts: 3, delayMs: 1 } }, async ({ value }) => {
    seen.push(value)
    if (value === ERASED) await erased.promise.then(() => Promise.reject(new Error('no address')))
  })
  await expect.poll(() => seen, WAIT).toHaveLength(4)
  await erase(cluster, ...ADA)
  erased.resolve()
  await cluster.send('people', [{ key: 'bob', value: 'last' }])
  await expect.poll(() => cluster.client.admin.shareGroups.offsets('mail'), WAIT).toMatchObject([{ offset: 5 }])
  await queue.close()
  await running
  expect(seen.slice(4)).toEqual(['last'])
})
