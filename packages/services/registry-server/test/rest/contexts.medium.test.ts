import { expect, test } from 'vitest'
import { MemoryTopic } from '../../src/topic/memory-log.ts'
import type { LoggedRecord, OpenRegistryLog } from '../../src/topic/registry-log.ts'
import { record, TestRegistry } from './registry.ts'

test('each context has subjects and ids of its own', async () => {
  await using registry = await TestRegistry.start()
  await registry.register('a', record('A', 'x'))
  expect(await registry.register(':.test:a', record('B', 'x'))).toBe(1)
  expect(await registry.call('GET /contexts')).toStrictEqual(['.', '.test'])
  expect(await registry.call('GET /subjects')).toStrictEqual([':.test:a', 'a'])
  expect(await registry.call('GET /subjects?subjectPrefix=a')).toStrictEqual(['a'])
  expect(await registry.call('GET /subjects?subjectPrefix=:*:a')).toStrictEqual([':.test:a', 'a'])
  expect(await registry.call('GET /schemas/ids/1')).toMatchObject({ schema: expect.stringContaining('"A"') })
  const other = { schema: expect.stringContaining('"B"') }
  expect(await registry.call('GET /schemas/ids/1?subject=:.test:')).toMatchObject(other)
  expect(await registry.call('GET /contexts/.test/schemas/ids/1')).toMatchObject(other)
})

test('a client that knows only the subject finds the schema of its context', async () => {
  await using registry = await TestRegistry.start()
  await registry.register(':.test:orders', record('B', 'x'))
  expect(await registry.call('GET /schemas/ids/1')).toBe('404 40403')
  expect(await registry.call('GET /schemas/ids/1?subject=payments')).toBe('404 40403')
  expect(await registry.call('GET /schemas/ids/1?subject=orders')).toMatchObject({ schemaType: 'AVRO' })
})

test('the address may begin with the context', async () => {
  await using registry = await TestRegistry.start()
  const schema = { schema: JSON.stringify(record('A', 'x')) }
  for (const context of ['.test', ':.test:', '%3A.test%3A'])
    expect(await registry.call(`POST /contexts/${context}/subjects/a/versions?normalize=true`, schema)).toMatchObject({
      id: 1,
    })
  expect(await registry.call('GET /contexts/.test/subjects')).toStrictEqual([':.test:a'])
  expect(await registry.call('GET /contexts/.test/subjects/:.other:a/versions')).toBe('404 40401')
  expect(await registry.call('GET /contexts/.test/schemas')).toMatchObject([{ subject: ':.test:a' }])
  expect(await registry.call('POST /contexts/.test/compatibility/subjects/a/versions/latest', schema)).toStrictEqual({
    is_compatible: true,
  })
  expect(await registry.call('PUT /contexts/.test/config', { compatibility: 'FULL' })).toStrictEqual({
    compatibility: 'FULL',
  })
  expect(await registry.call('GET /config/:.test:')).toStrictEqual({ compatibilityLevel: 'FULL' })
  expect(await registry.call('GET /contexts/.test/mode/a?defaultToGlobal=true')).toStrictEqual({ mode: 'READWRITE' })
  expect(await registry.call('GET /contexts/.test/schemas/types')).toContain('AVRO')
  expect(await registry.call('GET /contexts/%zz/subjects')).toMatch(/^4/)
  expect(await registry.call('GET /contexts/a:b/subjects')).toBe('404 404')
})

test('references mean subjects of the same context', async () => {
  await using registry = await TestRegistry.start()
  const references = [{ name: 'M', subject: 'money', version: 1 }]
  const order = { type: 'record', name: 'O', fields: [{ name: 'm', type: 'M' }] }
  await registry.register(':.test:money', record('M', 'x'))
  expect(await registry.register('order', order, { references })).toBe('422 42201')
  expect(await registry.register(':.test:order', order, { references })).toBe(2)
  const qualified = [{ ...references[0], subject: ':.test:money' }]
  expect(await registry.register('order', order, { references: qualified })).toBe(1)
  expect(await registry.call('GET /contexts/.test/schemas/ids/2?referenceFormat=qualified')).toMatchObject({
    references: qualified,
  })
})

test('a context can be deleted when it has no subjects any more', async () => {
  await using registry = await TestRegistry.start()
  await registry.register(':.test:a', record('A', 'x'))
  await registry.call('PUT /config/:.test:', { compatibility: 'FULL' })
  expect(await registry.call('DELETE /contexts/.test')).toBe('422 42211')
  await registry.call('DELETE /subjects/:.test:a')
  expect(await registry.call('DELETE /contexts/.test')).toBe('422 42211')
  await registry.call('DELETE /subjects/:.test:a?permanent=true')
  expect(await registry.send('DELETE /contexts/.test')).toMatchObject({ status: 204 })
  expect(await registry.call('DELETE /contexts/.test')).toBe('404 40401')
  expect(await registry.call('GET /contexts')).toStrictEqual(['.'])
  expect(await registry.call('GET /config/:.test:')).toBe('404 40408')
})

test('settings of a context hold for its subjects, and those of .__GLOBAL for all contexts', async () => {
  await using registry = await TestRegistry.start()
  const level = async (subject: string) => registry.call(`GET /config/${subject}?defaultToGlobal=true`)
  await registry.call('PUT /config/:.__GLOBAL:', { compatibility: 'FORWARD', normalize: true })
  await registry.call('PUT /config/:.test:', { compatibility: 'NONE' })
  await registry.call('PUT /config/:.test:a', { validateFields: true })
  expect(await level('a')).toStrictEqual({ compatibilityLevel: 'FORWARD', normalize: true })
  expect(await level(':.test:a')).toStrictEqual({ compatibilityLevel: 'NONE', normalize: true, validateFields: true })
  await registry.call('PUT /mode/:.__GLOBAL:', { mode: 'READONLY' })
  expect(await registry.register(':.test:a', record('A', 'x'))).toBe('422 42205')
  expect(await registry.register(':.__GLOBAL:a', record('A', 'x'))).toBe('422 42208')
  expect(await registry.call('GET /contexts')).toStrictEqual(['.', '.test'])
})

test('a name with the default context twice is refused, also as an alias, because it would replace versions', async () => {
  await using registry = await TestRegistry.start()
  expect(await registry.register('a', record('A', 'x'))).toBe(1)
  expect(await registry.register(':.::.:a', '"int"')).toBe('422 42208')
  expect(await registry.call('PUT /config/:.::.:a', { compatibility: 'NONE' })).toBe('422 42208')
  await registry.call('PUT /config/b', { alias: ':.::.:a' })
  expect(await registry.register('b', '"int"')).toBe('422 42208')
  expect(await registry.call('GET /subjects/a/versions/1')).toMatchObject({ id: 1 })
})

test('a recreated context does not reuse its IDs, even after compaction', async () => {
  await using registry = await TestRegistry.start()
  const remove = async (subject: string): Promise<void> => {
    for (const query of ['', '?permanent=true']) await registry.call(`DELETE /subjects/${subject}${query}`)
  }
  await registry.register(':.test:a', record('A', 'x'))
  await remove(':.test:a')
  await registry.call('DELETE /contexts/.test')
  // Recreate and delete the context again, this time with only settings in it.
  await registry.call('PUT /config/:.test:', { compatibility: 'FULL' })
  await registry.call('DELETE /contexts/.test')
  await registry.register('b', record('B', 'x'))
  await remove('b')
  registry.topic.compact()
  await using restarted = await TestRegistry.start(registry.topic)
  expect(await restarted.call('GET /contexts')).toStrictEqual(['.'])
  expect(await restarted.register(':.test:a', record('B', 'x'))).toBe(2)
  expect(await restarted.register(':.other:a', record('B', 'x'))).toBe(1)
})

test('the context that has the subject wins over another schema with its id in the default context', async () => {
  await using registry = await TestRegistry.start()
  await registry.register(':.eu:orders', '"long"')
  await registry.register('users', '"string"')
  expect(await registry.call('GET /schemas/ids/1?subject=orders')).toMatchObject({ schema: '"long"' })
  expect(await registry.call('GET /schemas/ids/1?subject=other')).toMatchObject({ schema: '"string"' })
})

test('a lagging instance catches up before it returns the schema of another subject', async () => {
  await using writer = await TestRegistry.start()
  await writer.register('users', '"string"')
  await writer.register('flags', '"boolean"')
  await writer.register(':.eu:orders', '"int"')
  const open: OpenRegistryLog = async (apply, broken) => {
    const unread: LoggedRecord[] = []
    const log = await writer.topic.open((logged) => void unread.push(logged), broken)
    return Object.assign(log, { current: async () => unread.splice(0).forEach((logged) => apply(logged)) })
  }
  await using lagging = await TestRegistry.start(Object.assign(new MemoryTopic(), { open }))
  await lagging.call('GET /subjects')
  await writer.register(':.eu:orders', '"long"')
  expect(await lagging.call('GET /schemas/ids/2?subject=orders')).toMatchObject({ schema: '"long"' })
})
