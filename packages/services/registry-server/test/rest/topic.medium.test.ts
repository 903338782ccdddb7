import { MillraceError } from '@millrace/base'
import { expect, test } from 'vitest'
import { startRegistry } from '../../src/index.ts'
import { MemoryTopic } from '../../src/topic/memory-log.ts'
import type { OpenRegistryLog } from '../../src/topic/registry-log.ts'
import { noted, record, TestRegistry } from './registry.ts'

function append(topic: MemoryTopic, key: object, value: unknown): void {
  topic.append(new TextEncoder().encode(JSON.stringify(key)), value === null ? null : JSON.stringify(value))
}

test('a schema whose key was written in another order stays deleted after compaction and a restart', async () => {
  const topic = new MemoryTopic()
  const [subject, version] = ['a', 1]
  const value = { subject, version, id: 7, schema: '"string"', deleted: false }
  append(topic, { magic: 1, keytype: 'SCHEMA', version, subject }, value)
  append(topic, { keytype: 'SCHEMA', subject, version, magic: 1 }, value)
  append(topic, { subject, magic: 0, keytype: 'CONFIG' }, { compatibilityLevel: 'FULL' })
  {
    await using registry = await TestRegistry.start(topic)
    expect(await registry.call('GET /config/a')).toStrictEqual({ compatibilityLevel: 'FULL' })
    await registry.call('DELETE /subjects/a')
    expect(await registry.call('DELETE /subjects/a?permanent=true')).toStrictEqual([1])
  }
  topic.compact()
  await using registry = await TestRegistry.start(topic)
  expect(await registry.call('GET /subjects?deleted=true')).toStrictEqual([])
  expect(await registry.call('GET /schemas/ids/7')).toBe('404 40403')
  expect(await registry.call('GET /config/a')).toBe('404 40408')
  // ID 7 must not be reused, because records in topics may still carry it.
  expect(await registry.register('b', '"int"')).toBe(8)
})

test('a record that cannot be used does not keep the registry from starting', async () => {
  const topic = new MemoryTopic()
  const key = (version: number) => ({ keytype: 'SCHEMA', subject: 'a', version, magic: 1 })
  topic.append(new TextEncoder().encode('{'), '{}')
  topic.append(new TextEncoder().encode(JSON.stringify(key(1))), '{"subject":')
  append(topic, key(2), { subject: 'a', version: 2, id: 5, schemaType: 'XML', schema: '<a/>' })
  append(topic, key(3), { subject: 'a', version: 3, id: 6, schema: 'not a schema' })
  append(topic, key(4), { subject: 'a', version: 4, id: 4, schema: '"string"' })
  append(topic, { ...key(1), subject: 'large' }, { subject: 'large', version: 1, id: 65034875748, schema: '"long"' })
  append(topic, { keytype: 'NOOP', magic: 0 }, { highestIds: { '.': 'nonsense' } })
  await using registry = await TestRegistry.start(topic)
  expect(await registry.call('GET /readyz')).toMatchObject({
    status: 'ready',
    brokenRecords: [{ offset: 0 }, { offset: 1 }, { offset: 2, id: 5, reason: 'the type "XML" is not known' }],
  })
  expect(await registry.send('GET /schemas/ids/5')).toMatchObject({
    status: 500,
    body: { error_code: 50001, message: expect.stringContaining('offset 2') },
  })
  expect(await registry.call('GET /subjects/a/versions')).toStrictEqual([3, 4])
  expect(await registry.call('GET /schemas/ids/6/schema')).toBe('not a schema')
  expect(await registry.register('a', '"string"')).toBe(4)
  expect(await registry.register('b', '"int"')).toBe(7)
})

test('a registry that has not read all of its topic yet waits before it answers', async () => {
  const topic = new MemoryTopic()
  const key = { keytype: 'SCHEMA', subject: 'a', version: 1, magic: 1 }
  append(topic, key, { subject: 'a', version: 1, id: 1, schema: '"int"', deleted: false })
  let isAway = true
  const open: OpenRegistryLog = async (...listener) => {
    const log = await topic.open(...listener)
    const current = async (): Promise<void> => {
      if (isAway) throw new MillraceError('TIMED_OUT', 'the brokers do not answer')
      append(topic, key, null)
    }
    return Object.assign(log, { current })
  }
  const { log } = noted()
  const info = { clusterId: 'c', version: '1' }
  const { url, close } = await startRegistry({ topic: open, log, host: '127.0.0.1', port: 0, info })
  const status = async (path: string): Promise<number> => (await fetch(`${url}${path}`)).status
  expect(await status('/readyz')).toBe(503)
  expect(await status('/subjects/a/versions/1')).toBe(503)
  isAway = false
  expect(await status('/subjects/a/versions/1')).toBe(404)
  isAway = true
  expect(await status('/readyz')).toBe(200)
  await close()
})

test('the next version does not replace one that cannot be used, which goes with the subject', async () => {
  const topic = new MemoryTopic()
  const key = (version: number) => ({ keytype: 'SCHEMA', subject: 'a', version, magic: 1 })
  append(topic, key(1), { subject: 'a', version: 1, id: 1, schema: '"int"' })
  append(topic, key(2), { subject: 'a', version: 2, id: 2, schemaType: 'XML', schema: '<a/>' })
  topic.append(new TextEncoder().encode(JSON.stringify(key(3))), '{"subject":')
  await using registry = await TestRegistry.start(topic)
  expect(await registry.register('a', '"long"')).toBe(3)
  expect(await registry.call('GET /subjects/a/versions')).toStrictEqual([1, 4])
  await registry.call('DELETE /subjects/a')
  await registry.call('DELETE /subjects/a?permanent=true')
  topic.compact()
  await using restarted = await TestRegistry.start(topic)
  expect(await restarted.call('GET /readyz')).toStrictEqual({ status: 'ready', brokenRecords: [] })
  await restarted.register('a', '"int"')
  expect(await restarted.call('GET /subjects/a/versions')).toStrictEqual([1])
})

test('a topic of Confluent’s registry opens with its IDs', async () => {
  const topic = new MemoryTopic()
  const schema = (subject: string, version: number, id: number, further: object = {}) => {
    const text = `{"type":"record","name":"R${id}","fields":[]}`
    const value = { subject, version, id, md5: 'rL0Y20zC+Fzt72VPzMSk2A==', references: [], schema: text, ts: 1 }
    append(topic, { keytype: 'SCHEMA', subject, version, magic: 1 }, { ...value, deleted: false, ...further })
  }
  append(topic, { keytype: 'NOOP', magic: 0 }, null)
  schema('a', 1, 3)
  schema('a', 2, 5, { schemaType: 'JSON', schema: '{"type":"object"}' })
  schema('b', 1, 9)
  schema('b', 2, 10)
  append(topic, { keytype: 'DELETE_SUBJECT', subject: 'b', magic: 0 }, { subject: 'b', version: 1 })
  schema('c', 1, 12, { deleted: true })
  append(topic, { keytype: 'CLEAR_SUBJECT', subject: 'c', magic: 0 }, { subject: 'c' })
  append(
    topic,
    { keytype: 'CONFIG', subject: null, magic: 0 },
    { subject: null, compatibilityLevel: 'NONE', alias: null },
  )
  append(topic, { keytype: 'MODE', subject: 'a', magic: 0 }, { subject: 'a', mode: 'FORWARD' })
  await using registry = await TestRegistry.start(topic)
  expect(await registry.call('GET /subjects?deleted=true')).toStrictEqual(['a', 'b'])
  expect(await registry.call('GET /subjects/b/versions')).toStrictEqual([2])
  expect(await registry.call('GET /schemas/ids/5')).toMatchObject({ subject: 'a', version: 2, schemaType: 'JSON' })
  expect(await registry.call('GET /config')).toStrictEqual({ compatibilityLevel: 'NONE' })
  expect(await registry.register('a', record('New', 'x'))).toBe('422 42205')
  expect(await registry.register('b', record('New', 'x'))).toBe(13)
  expect(await registry.call('GET /readyz')).toMatchObject({ brokenRecords: [] })
})

test('no state survives when the topic is recreated', async () => {
  const [old, next] = [new MemoryTopic(), new MemoryTopic()]
  const log = await next.open(
    () => undefined,
    () => undefined,
  )
  await log.write(() => ({
    records: [{ key: { keytype: 'MODE', subject: null, magic: 0 }, value: { mode: 'IMPORT' } }],
    answer: 0,
  }))
  let recreate = async (): Promise<unknown> => undefined
  const topic = new MemoryTopic()
  const open: OpenRegistryLog = (apply, broken, restarted) => {
    recreate = async () => {
      restarted?.()
      return next.open(apply, broken)
    }
    return old.open(apply, broken)
  }
  await using registry = await TestRegistry.start(Object.assign(topic, { open }))
  await registry.register(':.x:a', record('A', 'x'), { references: [] })
  await registry.call('PUT /config/a', { compatibility: 'FULL' })
  await recreate()
  expect(await registry.call('GET /subjects?deleted=true')).toStrictEqual([])
  expect(await registry.call('GET /contexts')).toStrictEqual(['.'])
  expect(await registry.call('GET /config/a')).toBe('404 40408')
  expect(await registry.call('GET /schemas/ids/1?subject=:.x:')).toBe('404 40403')
  expect(await registry.call('GET /mode')).toStrictEqual({ mode: 'IMPORT' })
})

test('registries that share a topic see the schemas of each other', async () => {
  await using some = await TestRegistry.start()
  await using other = await TestRegistry.start(some.topic)
  const all = Array.from({ length: 20 }, (_, at) =>
    (at % 2 === 0 ? some : other).register(`s${at % 4}`, record(`R${at % 5}`, 'x')),
  )
  const ids = (await Promise.all(all)).filter((id) => typeof id === 'number')
  expect(Math.max(...ids)).toBeLessThanOrEqual(5)
  expect(await some.call('GET /schemas')).toStrictEqual(await other.call('GET /schemas'))
})

test('the records match those of Confluent’s registry', async () => {
  const topic = new MemoryTopic()
  await using registry = await TestRegistry.start(topic)
  await registry.register(':.test:a', '{"type": "object"}', {
    schemaType: 'JSON',
    metadata: { properties: { a: 'b' } },
  })
  await registry.call('PUT /config', { compatibility: 'full' })
  await registry.call('PUT /mode/:.test:a', { mode: 'READONLY' })
  const seen: unknown[] = []
  const log = await topic.open(
    ({ keyBytes, value }) => seen.push(new TextDecoder().decode(keyBytes), value),
    () => undefined,
  )
  await log.close()
  const subject = ':.test:a'
  expect(seen).toStrictEqual([
    '{"keytype":"CONTEXT","tenant":"default","context":".test","magic":0}',
    { tenant: 'default', context: '.test' },
    '{"keytype":"SCHEMA","subject":":.test:a","version":1,"magic":1}',
    {
      subject,
      version: 1,
      id: 1,
      schemaType: 'JSON',
      metadata: { properties: { a: 'b' } },
      schema: '{"type":"object"}',
      deleted: false,
    },
    '{"keytype":"CONFIG","subject":null,"magic":0}',
    { compatibilityLevel: 'FULL' },
    '{"keytype":"MODE","subject":":.test:a","magic":0}',
    { subject, mode: 'READONLY' },
  ])
})
