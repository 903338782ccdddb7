import { expect, test } from 'vitest'
import { record, TestRegistry } from './registry.ts'

test('the data that clients can store in the registry is limited', async () => {
  const limits = { versionsOfSubject: 2, versions: 5, contexts: 1, settings: 1, recordBytes: 2000 }
  await using registry = await TestRegistry.start(undefined, limits)
  const registered = async (subject: string, ...fields: string[]) => registry.register(subject, record('A', ...fields))
  expect([await registered('a', 'x'), await registered('a', 'y'), await registered('a', 'z')]).toStrictEqual([
    1,
    2,
    '422 42205',
  ])
  // The limits do not reject a schema that is already registered.
  expect(await registered('a', 'y')).toBe(2)
  expect([await registered(':.b:a', 'x'), await registered(':.c:a', 'x')]).toStrictEqual([1, '422 42205'])
  expect(await registry.register('d', record('A', 'x'.repeat(1500)))).toBe(3)
  expect(await registry.register('d', record('A', 'x'.repeat(2500)))).toBe('422 42209')
  expect([await registered('e', 'x'), await registered('f', 'x')]).toStrictEqual([1, '422 42205'])
  expect(await registry.call('PUT /config/a', { compatibility: 'FULL' })).toMatchObject({ compatibility: 'FULL' })
  expect(await registry.call('PUT /config/a', { compatibility: 'NONE' })).toMatchObject({ compatibility: 'NONE' })
  expect(await registry.call('PUT /mode/a', { mode: 'READONLY' })).toBe('422 42205')
})

test('metadata, rules and settings that are too large are refused before anything is done with them', async () => {
  await using registry = await TestRegistry.start()
  const properties = Object.fromEntries(Array.from({ length: 20_000 }, (_, at) => [`name${at}`, 'x']))
  const domainRules = Array.from({ length: 10_000 }, (_, at) => ({ name: `rule${at}`, type: 'CEL' }))
  expect(await registry.register('a', '"int"', { metadata: { properties } })).toBe('422 42209')
  expect(await registry.register('a', '"int"', { ruleSet: { domainRules } })).toBe('422 42209')
  expect(await registry.call('PUT /config', { defaultMetadata: { properties } })).toBe('422 42209')
  expect(await registry.call('PUT /config', { alias: 'x'.repeat(1001) })).toBe('422 42203')
  const references = Array.from({ length: 1001 }, (_, at) => ({ name: `r${at}`, subject: 'a', version: 1 }))
  expect(await registry.register('a', '"int"', { references })).toBe('422 42201')
})

test('the text of all schemas together has a limit', async () => {
  await using registry = await TestRegistry.start(undefined, { characters: 500 })
  const all = []
  for (const name of ['a', 'b', 'c', 'd', 'e']) all.push(await registry.register(name, record(name, 'x'.repeat(60))))
  expect(all.filter((answer) => answer === '422 42205').length).toBeGreaterThan(0)
  await registry.call('DELETE /subjects/a')
  await registry.call('DELETE /subjects/a?permanent=true')
  expect(await registry.register('f', record('f', 'x'))).toBeTypeOf('number')
})

test('other requests are answered while a schema is compared with many versions', async () => {
  await using registry = await TestRegistry.start(undefined, { comparedVersions: 200 })
  const fields = Array.from({ length: 200 }, (_, at) => `field${at}`)
  await registry.call('PUT /config/a', { compatibility: 'NONE' })
  for (let version = 0; version < 60; version++) await registry.register('a', record('A', ...fields, `v${version}`))
  await registry.call('PUT /config/a', { compatibility: 'FULL_TRANSITIVE' })
  const done: string[] = []
  const slow = registry.register('a', record('A', ...fields)).then((id) => done.push(`registered ${id}`))
  for (let request = 0; request < 3; request++) await registry.call('GET /subjects').then(() => done.push('listed'))
  await slow
  expect(done).toStrictEqual(['listed', 'listed', 'listed', 'registered 61'])
})

test('a comparison with too many versions is refused', async () => {
  await using registry = await TestRegistry.start(undefined, { comparedVersions: 2 })
  await registry.call('PUT /config', { compatibility: 'FULL_TRANSITIVE' })
  const ids = []
  for (const field of ['a', 'b', 'c', 'd']) ids.push(await registry.register('a', record('A', field)))
  expect(ids).toStrictEqual([1, 2, 3, '422 42205'])
})
