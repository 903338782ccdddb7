import { expect, test } from 'vitest'
import { record, TestRegistry } from './registry.ts'

test('a config update keeps the settings that it omits, and null unsets a setting', async () => {
  await using registry = await TestRegistry.start()
  const rules = { domainRules: [{ name: 'x', type: 'CEL', expr: 'true' }] }
  const all = {
    compatibility: 'full_transitive',
    normalize: true,
    validateFields: false,
    validateNewSchemas: true,
    validateRules: true,
    alias: 'b',
    aliasForDeks: 'c',
    compatibilityGroup: 'major',
    compatibilityPolicy: 'STRICT',
    defaultMetadata: { properties: { a: 'b' } },
    overrideMetadata: { sensitive: ['x'] },
    defaultRuleSet: rules,
    overrideRuleSet: rules,
  }
  const { compatibility: _, ...others } = all
  expect(await registry.call('PUT /config/a', all)).toStrictEqual({ ...all, compatibility: 'FULL_TRANSITIVE' })
  expect(await registry.call('GET /config/a')).toStrictEqual({ ...others, compatibilityLevel: 'FULL_TRANSITIVE' })
  expect(await registry.call('PUT /config/a', { normalize: null, alias: '' })).toStrictEqual({})
  expect(await registry.call('PUT /config/a', {})).toStrictEqual({ compatibility: 'FULL_TRANSITIVE' })
  const { normalize: __, alias: ___, ...left } = others
  expect(await registry.call('DELETE /config/a')).toStrictEqual({ ...left, compatibilityLevel: 'FULL_TRANSITIVE' })
  expect(await registry.call('DELETE /config/a')).toBe('404 40401')
  expect(await registry.call('PUT /config', { compatibility: 'SOME' })).toBe('422 42203')
  expect(await registry.call('PUT /config', { normalize: 'yes' })).toBe('422 42203')
  expect(await registry.call('PUT /config', [])).toBe('422 422')
})

test('an alias belongs to the subject of its own context', async () => {
  await using registry = await TestRegistry.start()
  for (const subject of ['orders', ':.x:orders'])
    await registry.call(`POST /subjects/${subject}/versions`, { schema: '"string"' })
  await registry.call('PUT /config/:.x:old', { alias: 'orders' })
  const schemas = await registry.call('GET /schemas?subjectPrefix=:*:&aliases=true')
  expect((schemas as readonly object[]).map((entry) => ({ aliases: null, ...entry }))).toMatchObject([
    { subject: ':.x:orders', aliases: [':.x:old'] },
    { subject: 'orders', aliases: null },
  ])
})

test('an alias stands for another subject, but deletions want its real name', async () => {
  await using registry = await TestRegistry.start()
  await registry.register('orders', record('A', 'x'))
  await registry.call('PUT /config/old', { alias: 'orders' })
  expect(await registry.register('old', record('A', 'x', 'y'))).toBe(2)
  expect(await registry.call('GET /subjects/old/versions')).toStrictEqual([1, 2])
  expect(await registry.call('GET /subjects')).toStrictEqual(['orders'])
  expect(await registry.call('DELETE /subjects/old')).toBe('404 40401')
  expect(await registry.call('PUT /config/old', { alias: ':.test:orders' })).toBe('422 42208')
  expect(await registry.call('GET /schemas?subjectPrefix=ol&aliases=true&latestOnly=true')).toMatchObject([
    { subject: 'orders', version: 2, aliases: ['old'] },
  ])
})

test('only versions with the same value of the compatibility group must be compatible', async () => {
  await using registry = await TestRegistry.start()
  await registry.call('PUT /config/a', { compatibilityGroup: 'major' })
  const schema = (type: string) => ({ type: 'record', name: 'A', fields: [{ name: 'x', type }] })
  const group = (major: string) => ({ metadata: { properties: { major } } })
  expect(await registry.register('a', schema('int'), group('1'))).toBe(1)
  expect(await registry.register('a', schema('string'), group('2'))).toBe(2)
  expect(await registry.register('a', schema('string'), group('1'))).toBe('409 409')
})

test('a read-only registry still knows the schemas that producers register at their start', async () => {
  await using registry = await TestRegistry.start()
  await registry.register('a', record('A', 'x'))
  await registry.call('PUT /mode/a', { mode: 'READWRITE' })
  await registry.call('PUT /mode', { mode: 'READONLY_OVERRIDE' })
  expect(await registry.register('a', record('A', 'x'))).toBe(1)
  expect(await registry.register('a', record('A', 'x', 'y'))).toBe('422 42205')
  expect(await registry.call('DELETE /subjects/a')).toBe('422 42205')
  expect(await registry.call('PUT /config', { compatibility: 'NONE' })).toBe('422 42205')
  expect(await registry.call('GET /mode/a?defaultToGlobal=true')).toStrictEqual({ mode: 'READONLY_OVERRIDE' })
  expect(await registry.call('DELETE /mode')).toStrictEqual({ mode: 'READONLY_OVERRIDE' })
  expect(await registry.register('a', record('A', 'x', 'y'))).toBe(2)
  expect(await registry.call('PUT /mode', { mode: 'SOME' })).toBe('422 42204')
  expect(await registry.call('PUT /mode', { mode: 'IMPORT' })).toBe('422 42205')
  expect(await registry.call('DELETE /mode?recursive=true')).toStrictEqual({ mode: null })
  expect(await registry.call('GET /mode/a')).toBe('404 40409')
})
