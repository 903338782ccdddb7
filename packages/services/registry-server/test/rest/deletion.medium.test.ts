import { describe, expect, test } from 'vitest'
import { RegistryState } from '../../src/subjects/state.ts'
import { record, TestRegistry } from './registry.ts'

test('a subject is deleted in two steps, and then starts afresh', async () => {
  await using registry = await TestRegistry.start()
  await registry.register('a', record('A', 'x'))
  await registry.call('PUT /config/a', { compatibility: 'NONE' })
  await registry.call('PUT /mode/a', { mode: 'READWRITE' })
  await registry.register('a', record('A', 'y'))
  expect(await registry.call('DELETE /subjects/a?permanent=true')).toBe('404 40405')
  expect(await registry.call('DELETE /subjects/a')).toStrictEqual([1, 2])
  expect(await registry.call('DELETE /subjects/a')).toBe('404 40404')
  // After a soft deletion, the schemas are still readable by ID, and the subject keeps its settings.
  expect(await registry.call('GET /schemas/ids/2')).toMatchObject({ schemaType: 'AVRO' })
  expect(await registry.call('GET /config/a')).toStrictEqual({ compatibilityLevel: 'NONE' })
  expect(await registry.call('GET /mode/a')).toStrictEqual({ mode: 'READWRITE' })
  expect(await registry.register('a', record('A', 'z'))).toBe(3)
  expect(await registry.call('GET /subjects/a/versions')).toStrictEqual([3])
  await registry.call('DELETE /subjects/a')
  expect(await registry.call('DELETE /subjects/a?permanent=true')).toStrictEqual([1, 2, 3])
  expect(await registry.call('DELETE /subjects/a?permanent=true')).toBe('404 40401')
  expect(await registry.call('GET /config/a')).toBe('404 40408')
  expect(await registry.call('GET /mode/a')).toBe('404 40409')
  expect(await registry.register('a', record('B', 'x'))).toBe(4)
  expect(await registry.call('GET /subjects/a/versions')).toStrictEqual([1])
})

test('a version is deleted in two steps, too', async () => {
  await using registry = await TestRegistry.start()
  await registry.register('a', record('A', 'x'))
  await registry.register('a', record('A', 'x', 'y'))
  expect(await registry.call('DELETE /subjects/a/versions/1?permanent=true')).toBe('404 40407')
  expect(await registry.call('DELETE /subjects/a/versions/latest')).toBe(2)
  expect(await registry.call('DELETE /subjects/a/versions/2')).toBe('404 40406')
  expect(await registry.call('GET /subjects/a/versions/2')).toBe('404 40402')
  expect(await registry.call('GET /subjects/a/versions/2?deleted=true')).toMatchObject({ version: 2, deleted: true })
  expect(await registry.call('GET /subjects/a/versions?deletedOnly=true')).toStrictEqual([2])
  expect(await registry.call('DELETE /subjects/a/versions/2?permanent=true')).toBe(2)
  expect(await registry.call('GET /schemas/ids/2')).toBe('404 40403')
  expect(await registry.call('DELETE /subjects/b/versions/1')).toBe('404 40401')
  expect(await registry.call('DELETE /subjects/a/versions/0')).toBe('422 42202')
})

test('what was deleted for good can be imported again with its id', async () => {
  await using registry = await TestRegistry.start()
  const ids = { id: 23, version: 5 }
  await registry.call('PUT /mode', { mode: 'IMPORT' })
  expect(await registry.register('a', record('A', 'x'), ids)).toBe(23)
  await registry.call('DELETE /subjects/a')
  await registry.call('DELETE /subjects/a?permanent=true')
  expect(await registry.register('a', record('A', 'x'), ids)).toBe(23)
  expect(await registry.register('b', record('B', 'x'), { id: 23 })).toBe('422 42205')
  expect(await registry.register('a', record('A', 'x'), { id: 23, version: 6 })).toBe(23)
  expect(await registry.register('a', record('A', 'x'), { id: 22, version: 7 })).toBe(22)
  expect(await registry.register('b', record('B', 'x'))).toBe('422 42205')
  await registry.call('PUT /mode', { mode: 'READWRITE' })
  expect(await registry.register('b', record('B', 'x'))).toBe(24)
  expect(await registry.register('b', record('C', 'x'), { id: 30 })).toBe('422 42205')
})

test('an import gets the id of another schema only when that is deleted permanently', async () => {
  await using registry = await TestRegistry.start()
  expect(await registry.register('a', record('A', 'x'))).toBe(1)
  await registry.call('DELETE /subjects/a')
  await registry.call('PUT /mode', { mode: 'IMPORT' })
  expect(await registry.register('b', record('B', 'x'), { id: 1 })).toBe('422 42205')
  expect(await registry.register('a', record('B', 'x'), { id: 1, version: 1 })).toBe('422 42205')
  expect(await registry.call('GET /schemas/ids/1')).toMatchObject({ schema: expect.stringContaining('"A"') })
  await registry.call('DELETE /subjects/a?permanent=true')
  expect(await registry.register('b', record('B', 'x'), { id: 1 })).toBe(1)
})

describe('a type that a schema uses', () => {
  const references = [{ name: 'A', subject: 'a', version: 1 }]
  const user = { type: 'record', name: 'B', fields: [{ name: 'a', type: 'A' }] }
  const enumeration = (...symbols: readonly string[]): object => ({ type: 'enum', name: 'A', symbols })

  async function started(): Promise<TestRegistry> {
    const registry = await TestRegistry.start()
    await registry.register('a', enumeration('x'))
    await registry.register('b', user, { references })
    return registry
  }

  /** Overwrites version 1 of the type directly, like another registry that does not check for references. */
  async function overwrite({ topic }: TestRegistry, value: object | null): Promise<void> {
    const ignore = (): void => undefined
    const log = await topic.open(ignore, ignore, ignore)
    const key = { keytype: 'SCHEMA', subject: 'a', version: 1, magic: 1 } as const
    await log.write(() => ({ records: [{ key, value }], answer: null }))
    await log.close()
  }

  test('is retained for it when it is deleted permanently, until that schema is, too', async () => {
    await using registry = await started()
    const outer = { type: 'record', name: 'C', fields: [{ name: 'b', type: 'B' }] }
    await registry.register('c', outer, { references: [{ name: 'B', subject: 'b', version: 1 }] })
    const resolved = 'GET /schemas/ids/3/schema?format=resolved'
    const before = await registry.call(resolved)
    await registry.call('DELETE /subjects/c')
    for (const subject of ['b', 'a']) await registry.call(`DELETE /subjects/${subject}`)
    for (const subject of ['a', 'b'])
      expect(await registry.call(`DELETE /subjects/${subject}?permanent=true`)).toStrictEqual([1])
    expect(await registry.call('GET /subjects?deleted=true')).toStrictEqual(['c'])
    expect(await registry.call('GET /schemas/ids/1')).toBe('404 40403')
    expect(await registry.register('d', user, { references })).toBe('422 42201')
    await registry.register('a', enumeration('y'))
    expect(await registry.call('GET /subjects/a/versions?deleted=true')).toStrictEqual([2])
    registry.topic.compact()
    await using other = await TestRegistry.start(registry.topic)
    for (const instance of [registry, other]) expect(await instance.call(resolved)).toStrictEqual(before)
    expect(await other.call('GET /subjects/a/versions/1?deleted=true')).toMatchObject({ id: 1, deleted: true })
    await registry.call('DELETE /subjects/c?permanent=true')
    expect(await other.call('GET /subjects/a/versions/1?deleted=true')).toBe('404 40402')
  })

  async function retained(): Promise<TestRegistry> {
    const registry = await started()
    for (const path of ['b', 'a', 'a?permanent=true']) await registry.call(`DELETE /subjects/${path}`)
    return registry
  }

  test('lets readers of old records find the version of that schema while it is retained', async () => {
    await using registry = await retained()
    const sent = { schema: JSON.stringify(user), references }
    expect(await registry.call('POST /subjects/b?deleted=true', sent)).toMatchObject({ id: 2, version: 1 })
    expect(await registry.register('b', user, { references })).toBe('422 42201')
    await registry.call('PUT /mode/c', { mode: 'IMPORT' })
    expect(await registry.register('c', user, { references, id: 2 })).toBe('422 42201')
  })

  test('stays retained if its import is not committed', async () => {
    await using registry = await retained()
    const state = new RegistryState(() => undefined)
    await (await registry.topic.open(state.apply, state.markBroken)).close()
    const key = { keytype: 'SCHEMA', subject: 'a', version: 1, magic: 1 } as const
    state.preview([{ key, value: { id: 1, schema: JSON.stringify(enumeration('x')) } }], 100)?.()
    expect(state.schemas.referenced('a', 1)).not.toBeNull()
  })

  test('is not replaced by an import', async () => {
    await using registry = await started()
    await registry.call('DELETE /subjects/b')
    await registry.call('PUT /mode/a?force=true', { mode: 'IMPORT' })
    expect(await registry.register('a', enumeration('y'), { id: 9, version: 1 })).toBe('422 42205')
  })

  test('keeps its number free if another registry has deleted it', async () => {
    await using registry = await started()
    await overwrite(registry, null)
    await registry.register('a', enumeration('y'))
    expect(await registry.call('GET /subjects/a/versions')).toStrictEqual([2])
  })

  test('is compared as it is now if another registry has replaced it', async () => {
    await using registry = await started()
    const check = { schema: JSON.stringify({ ...user, fields: [{ name: 'a', type: enumeration('x') }] }) }
    const path = 'POST /compatibility/subjects/b/versions/latest'
    expect(await registry.call(path, check)).toStrictEqual({ is_compatible: true })
    await overwrite(registry, { subject: 'a', version: 1, id: 9, schema: JSON.stringify(enumeration('x', 'y')) })
    expect(await registry.call(path, check)).toStrictEqual({ is_compatible: false })
  })
})

test('a version that others refer to stays, unless they go with it', async () => {
  await using registry = await TestRegistry.start()
  await registry.call('PUT /config', { compatibility: 'NONE' })
  const user = { type: 'record', name: 'B', fields: [{ name: 'a', type: 'A' }] }
  const references = [{ name: 'A', subject: 'a', version: 1 }]
  await registry.register('a', record('A', 'x'))
  await registry.register('a', user, { references })
  await registry.register('b', user, { references })
  expect(await registry.call('DELETE /subjects/a')).toBe('422 42206')
  await registry.call('DELETE /subjects/b')
  expect(await registry.call('DELETE /subjects/a/versions/1')).toBe('422 42206')
  expect(await registry.call('DELETE /subjects/a')).toStrictEqual([1, 2])
  expect(await registry.register('c', user, { references })).toBe('422 42201')
  // An imported schema may reference the deleted version, because its original registry may have accepted it before
  // that version was deleted.
  await registry.call('PUT /mode/c', { mode: 'IMPORT' })
  expect(await registry.register('c', user, { references, id: 2 })).toBe(2)
  await registry.call('PUT /mode/c', { mode: 'READWRITE' })

  // Producers and consumers of the imported schema keep working.
  const sent = { schema: JSON.stringify(user), references }
  expect(await registry.call('POST /subjects/c', sent)).toMatchObject({ id: 2 })
  expect(await registry.call('POST /subjects/b?deleted=true', sent)).toMatchObject({ id: 2 })
  expect(await registry.register('c', user, { references })).toBe(2)
  expect(await registry.register('d', user, { references })).toBe('422 42201')
})
