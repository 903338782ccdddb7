import type { Properties, SourcePosition } from '@millrace/connect'
import { describe, expect, it } from 'vitest'
import { ChangeEvents, sourceSchema, type Table, type TableEvents } from '../src/index.ts'
import { parsed } from './configs.ts'

type Tables = Readonly<Record<string, string>>

const LOG = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {}, child: () => LOG } as never

/** A connector's runs over a database, given as the columns of each table in the schema `s`. */
function connector(): (
  properties: Properties,
  tables: Tables,
) => Promise<(table: string, columns: string, more?: Partial<Table>) => TableEvents> {
  const offsets = new Map<string, SourcePosition>()
  return async (properties, tables) => {
    const config = parsed({ 'topic.prefix': 't', ...properties })
    const events = new ChangeEvents({ config, properties, source: sourceSchema('postgresql', []), log: LOG })
    const save = (): void => {
      for (const item of events.saveWith([null]))
        if (item !== null) offsets.set(JSON.stringify(item.sourcePartition), item as SourcePosition)
    }
    const listNames = async (kind: string): Promise<readonly string[]> =>
      Object.entries(tables).flatMap(([table, columns]) =>
        kind === 'table' ? `s.${table}` : columns.split(' ').map((column) => `s.${table}.${column}`),
      )
    await events.start({ offsets: [...offsets.values()], listNames, includes: () => true })
    save()
    return (table, names, more) => {
      const columns = names
        .split(' ')
        .map((name) => ({ name, schema: { type: 'string' as const }, type: { name: 'text' } }))
      const made = events.table({ path: ['s', table], columns, key: ['id'], ...more })
      save()
      return made
    }
  }
}

const USERS = { users: 'id ssn note' }

describe.each(['column.mask.with.8.chars', 'column.exclude.list'])('%s', (key) => {
  const rule = { [key]: 's.users.ssn' }

  it('refuses an entry that matches no column, unless rules are optional', async () => {
    const short = { [key]: 's.users.note,users.ssn' }
    await expect(connector()(short, USERS)).rejects.toThrow('users.ssn (the nearest name is s.users.ssn)')
    await expect(connector()({ ...short, 'column.rules.optional': 'true' }, USERS)).resolves.toBeDefined()
  })

  it.each([
    ['users', 'id tax_id note'],
    ['users', 'id note tax_id'],
    ['users', 'id tax_id note ssn'],
    ['people', 'id ssn note'],
  ])('stops at %s (%s), also after a restart, until a rule matches', async (table, columns) => {
    const start = connector()
    const describeTable = await start(rule, USERS)
    expect(() => describeTable(table, columns)).toThrow('Extend the rule')
    const restarted = await start(rule, { [table]: columns })
    expect(() => restarted(table, columns)).toThrow('Extend the rule')
    const extended = await start({ [key]: 's.*.(ssn|tax_id)' }, { [table]: columns })
    expect(() => extended(table, columns)).not.toThrow()
  })

  it.each(['id note', 'id note ssn'])('stops at users (%s), unless the log has shown the DDL', async (columns) => {
    const describeTable = await connector()(rule, USERS)
    expect(() => describeTable('users', columns)).toThrow('s.users.ssn is gone or has moved')
    expect(describeTable('users', columns, { isFollowed: true }).topic).toBe('t.s.users')
  })

  it.each([
    ['users', 'id ssn note more'],
    ['users', 'id ssn remark'],
    ['users', 'id ssn'],
    ['users', 'ssn note'],
    ['users', 'more id ssn note'],
    ['orders', 'id ssn'],
    ['archive', 'id ssn note'],
  ])('spares %s (%s)', async (table, columns) => {
    const start = connector()
    const tables = { ...USERS, archive: 'id ssn note' }
    expect((await start(rule, tables))(table, columns).topic).toBe(`t.s.${table}`)
    expect((await start(rule, { ...tables, [table]: columns }))(table, columns).topic).toBe(`t.s.${table}`)
  })

  it('remembers a change that was accepted once', async () => {
    const start = connector()
    await start(rule, USERS)
    ;(await start({ ...rule, 'column.rules.optional': 'true' }, USERS))('users', 'id other note')
    expect((await start(rule, { users: 'id other note' }))('users', 'id other note').columns).toContain('other')
  })
})

describe('derived names', () => {
  it('spell out the characters of tables that would share a topic', async () => {
    const describeTable = await connector()({}, { 会員: 'id', 商品: 'id', 'a b': 'id', a_b: 'id', c$d: 'id' })
    expect(['会員', '商品', 'a b', 'a_b', 'c$d'].map((table) => describeTable(table, 'id').topic)).toEqual([
      't.s._u4f1a_u54e1',
      't.s._u5546_u54c1',
      't.s.a_u0020b',
      't.s.a_b',
      't.s.c_d',
    ])
  })

  it.each([
    ['会員', '商品'],
    ['a b', 'a_b'],
    [`${'x'.repeat(250)}1`, `${'x'.repeat(250)}2`],
  ])('keep the topic of a table when a similar one appears', async (first, second) => {
    const start = connector()
    const { topic } = (await start({}, { [first]: 'id' }))(first, 'id')
    const describeTable = await start({}, { [second]: 'id', [first]: 'id' })
    expect(describeTable(second, 'id').topic).not.toBe(topic)
    expect(describeTable(second, 'id').topic).toMatch(/^[\w.-]{1,249}$/)
    expect(describeTable(first, 'id').topic).toBe(topic)
  })

  it('never give two columns one field', async () => {
    const describeTable = await connector()({ 'field.name.adjustment.mode': 'avro' }, {})
    expect(() => describeTable('users', 'id 姓 名')).toThrow('姓 and 名 of s.users would share the field _')
  })
})
