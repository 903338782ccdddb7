import { expect, test } from 'vitest'
import { MemoryTopic } from '../../src/topic/memory-log.ts'
import { TestRegistry } from './registry.ts'

type Written = readonly [key: object, value: object | null]

function topicWith(...records: readonly Written[]): MemoryTopic {
  const topic = new MemoryTopic()
  for (const [key, value] of records)
    topic.append(new TextEncoder().encode(JSON.stringify(key)), value === null ? null : JSON.stringify(value))
  return topic
}

function schema(subject: string, version: number, id: number, text: string | null): Written {
  const key = { keytype: 'SCHEMA', subject, version, magic: 1 }
  return [key, text === null ? null : { subject, version, id, schema: text, deleted: false }]
}

function about(keytype: string, subject: string, value: object = {}): Written {
  return [
    { keytype, subject, magic: 0 },
    { subject, ...value },
  ]
}

test('versions that were cleared for an import stay away when their subject is deleted once more', async () => {
  const topic = topicWith(
    schema('a', 1, 1, '"int"'),
    schema('a', 2, 2, '"long"'),
    about('DELETE_SUBJECT', 'a', { version: 2 }),
    about('CLEAR_SUBJECT', 'a'),
  )
  await using registry = await TestRegistry.start(topic)
  await registry.register('a', '"string"')
  expect(await registry.call('DELETE /subjects/a')).toStrictEqual([1])
  topic.compact()
  await using restarted = await TestRegistry.start(topic)
  expect(await restarted.call('GET /subjects')).toStrictEqual([])
})

test('a context that another registry has deleted goes on with its ids', async () => {
  const context = { keytype: 'CONTEXT', tenant: 'default', context: '.x', magic: 0 }
  const topic = topicWith([context, {}], schema(':.x:a', 1, 7, '"int"'), schema(':.x:a', 1, 7, null), [context, null])
  await using registry = await TestRegistry.start(topic)
  expect(await registry.register(':.x:a', '"string"')).toBe(8)
})

test('an ID shared by two schemas resolves to the schema of the requested subject', async () => {
  const topic = topicWith(
    schema('a', 1, 1, '"int"'),
    about('DELETE_SUBJECT', 'a', { version: 1 }),
    schema('b', 1, 1, '"string"'),
  )
  await using registry = await TestRegistry.start(topic)
  expect(await registry.call('GET /schemas/ids/1?subject=a')).toMatchObject({ subject: 'a', schema: '"int"' })
  for (const query of ['', '?subject=b', '?subject=c'])
    expect(await registry.call(`GET /schemas/ids/1${query}`)).toMatchObject({ schema: '"string"' })
})

test('settings that name the default context stay deleted after compaction', async () => {
  const topic = topicWith(about('CONFIG', ':.:', { compatibilityLevel: 'NONE' }))
  await using registry = await TestRegistry.start(topic)
  expect(await registry.call('DELETE /config')).toStrictEqual({ compatibilityLevel: 'NONE' })
  topic.compact()
  await using restarted = await TestRegistry.start(topic)
  expect(await restarted.call('GET /config')).toStrictEqual({ compatibilityLevel: 'BACKWARD' })
})

test.each([
  ['a/versions/1'],
  ['b/versions/1'],
  ['c/versions/1'],
  ['b'],
  ['c', 'c?permanent=true'],
  ['a/versions/1', 'b/versions/1', 'c/versions/1', 'c/versions/1?permanent=true'],
])('an id that two schemas share keeps its meaning after deletions from %s on', async (...paths) => {
  const topic = topicWith(schema('a', 1, 1, '"int"'), schema('b', 1, 1, '"string"'), schema('c', 1, 1, '"int"'))
  await using registry = await TestRegistry.start(topic)
  for (const path of paths) {
    expect((await registry.send(`DELETE /subjects/${path}`)).status).toBe(200)
    expect(await registry.call('GET /schemas/ids/1')).toMatchObject({ schema: '"int"' })
  }
  topic.compact()
  await using restarted = await TestRegistry.start(topic)
  expect(await restarted.call('GET /schemas/ids/1')).toMatchObject({ schema: '"int"' })
  expect(await restarted.call('GET /schemas/ids/1?subject=b')).toMatchObject({ schema: '"string"' })
})

test.each(['b', ':.x:b'])('an id that the old registry deleted with %s stays taken after compaction', async (name) => {
  const topic = topicWith(schema('a', 1, 1, '"int"'), schema(name, 1, 2, '"long"'), schema(name, 1, 2, null))
  await (await TestRegistry.start(topic)).close()
  topic.compact()
  await using restarted = await TestRegistry.start(topic)
  expect(await restarted.register(name, '"string"')).toBe(3)
})
