import { describe, expect, test } from 'vitest'
import {
  type Acl,
  AclTable,
  type Caller,
  createAuthorizer,
  Operation,
  ResourceType,
  StandardAuthorizer,
} from '../src/index.ts'

const { READ, WRITE, DESCRIBE, DELETE, ALTER, ALL, ALTER_CONFIGS, DESCRIBE_CONFIGS } = Operation
const { TOPIC, GROUP } = ResourceType

/**
 * Parses an ACL such as `allow User:ann READ topic orders`. Write `orders*` for a prefix, and append `from HOST` for a
 * host.
 */
function rule(text: string): Acl {
  const [permission, principal, operation, type, name = '', , host = '*'] = text.split(' ')
  const isPrefix = name.length > 1 && name.endsWith('*')
  return {
    permission: permission as Acl['permission'],
    principal: principal as string,
    operation: Operation[operation as keyof typeof Operation],
    resourceType: ResourceType[type?.toUpperCase() as keyof typeof ResourceType],
    resourceName: isPrefix ? name.slice(0, -1) : name,
    pattern: isPrefix ? 'prefixed' : 'literal',
    host,
  }
}

function tableOf(rules: readonly string[]): AclTable {
  const table = new AclTable()
  for (const text of rules) table.add(rule(text))
  return table
}

const caller = (name: string, host = '10.0.0.1'): Caller => ({ principal: { type: 'User', name }, host })
const ANN = caller('ann')

function may(rules: readonly string[], operation: Operation, name = 'orders', who = ANN): boolean {
  const authorizer = new StandardAuthorizer(tableOf(rules), { superUsers: ['User:root'], allowWithoutAcls: false })
  return authorizer.isAllowed(who, operation, TOPIC, name)
}

describe('an ACL', () => {
  test('is for its principal, its operation and its resource only', () => {
    const rules = ['allow User:ann READ topic orders']
    expect(may(rules, READ)).toBe(true)
    expect(may(rules, WRITE)).toBe(false)
    expect(may(rules, READ, 'orders2')).toBe(false)
    expect(may(rules, READ, 'orders', caller('bob'))).toBe(false)
    expect(may(['allow User:ann READ group orders'], READ)).toBe(false)
  })

  test('can be for everybody, all operations, all resources and prefixes', () => {
    expect(may(['allow User:* READ topic orders'], READ)).toBe(true)
    expect(may(['allow User:ann ALL topic orders'], ALTER)).toBe(true)
    expect(may(['allow User:ann READ topic *'], READ)).toBe(true)
    expect(may(['allow User:ann READ topic or*'], READ)).toBe(true)
    expect(may(['allow User:ann READ topic or*'], READ, 'o')).toBe(false)
  })

  test('can be for one address, in any notation', () => {
    expect(may(['allow User:ann READ topic orders from 10.0.0.1'], READ)).toBe(true)
    expect(may(['allow User:ann READ topic orders from 10.0.0.2'], READ)).toBe(false)
    const local = caller('ann', '::1')
    expect(may(['allow User:ann READ topic orders from 0:0:0:0:0:0:0:1'], READ, 'orders', local)).toBe(true)
    expect(may(['allow User:ann READ topic orders from 0:0:0:0:0:0:0:2'], READ, 'orders', local)).toBe(false)
    expect(may(['allow User:ann READ topic orders from ::ffff:10.0.0.1'], READ)).toBe(true)
  })

  test('that denies wins over all that allow', () => {
    const allow = ['allow User:ann ALL topic orders', 'allow User:* READ topic *']
    for (const deny of ['orders', 'or*', '*'])
      expect(may([...allow, `deny User:ann READ topic ${deny}`], READ)).toBe(false)
    expect(may([...allow, 'deny User:bob READ topic orders'], READ)).toBe(true)
  })

  test('implies Describe when it allows an operation, but not when it denies one', () => {
    for (const operation of ['READ', 'WRITE', 'DELETE', 'ALTER'])
      expect(may([`allow User:ann ${operation} topic orders`], DESCRIBE)).toBe(true)
    expect(may(['allow User:ann CREATE topic orders'], DESCRIBE)).toBe(false)
    expect(may(['allow User:ann ALTER_CONFIGS topic orders'], DESCRIBE_CONFIGS)).toBe(true)
    expect(may(['allow User:ann ALTER_CONFIGS topic orders'], DESCRIBE)).toBe(false)
    expect(may(['allow User:ann WRITE topic orders', 'deny User:ann READ topic orders'], DESCRIBE)).toBe(true)
    expect(may(['allow User:ann WRITE topic orders', 'deny User:ann ALL topic orders'], DESCRIBE)).toBe(false)
  })
})

test('a super user may do everything, whatever is denied', () => {
  expect(may(['deny User:* ALL topic *'], DELETE, 'orders', caller('root'))).toBe(true)
})

test('what no ACL allows is denied, unless everything is allowed on resources without ACLs', () => {
  const table = tableOf(['allow User:bob READ topic orders'])
  const authorizer = new StandardAuthorizer(table, { superUsers: [], allowWithoutAcls: true })
  expect(authorizer.isAllowed(ANN, WRITE, TOPIC, 'other')).toBe(true)
  expect(authorizer.isAllowed(ANN, WRITE, TOPIC, 'orders')).toBe(false)
  expect(may([], READ)).toBe(false)
})

test('a changed ACL applies at once', () => {
  const table = tableOf([])
  const authorizer = new StandardAuthorizer(table, { superUsers: [], allowWithoutAcls: false })
  const mayRead = (): boolean => authorizer.isAllowed(ANN, READ, TOPIC, 'orders')
  const allow = rule('allow User:ann READ topic or*')
  expect(mayRead()).toBe(false)
  table.add(allow)
  expect(mayRead()).toBe(true)
  table.remove(allow)
  expect(mayRead()).toBe(false)
  table.add(allow)
  table.copyFrom(tableOf([]))
  expect(mayRead()).toBe(false)
  expect([...table]).toEqual([])
})

test.each([
  [[], false],
  [['allow User:ann WRITE topic orders'], true],
  [['allow User:ann WRITE topic or*'], true],
  [['allow User:ann ALL topic *'], true],
  [['allow User:ann READ topic orders'], false],
  [['allow User:bob WRITE topic orders'], false],
  [['allow User:ann WRITE group orders'], false],
  [['allow User:ann WRITE topic orders', 'deny User:ann WRITE topic orders'], false],
  [['allow User:ann WRITE topic orders', 'deny User:ann WRITE topic or*'], false],
  [['allow User:ann WRITE topic or*', 'deny User:ann WRITE topic orders'], true],
  [['allow User:ann WRITE topic or*', 'deny User:ann WRITE topic o*'], false],
  [['allow User:ann WRITE topic or*', 'deny User:* ALL topic *'], false],
])('with the ACLs %j writing to any topic is allowed: %s', (rules, expected) => {
  const authorizer = new StandardAuthorizer(tableOf(rules), { superUsers: [], allowWithoutAcls: false })
  expect(authorizer.isAllowedOnAny(ANN, WRITE, TOPIC)).toBe(expected)
})

test('the allowed operations of a resource are bits', () => {
  const table = tableOf([
    'allow User:ann READ group g',
    'allow User:ann DELETE group *',
    'deny User:ann DELETE group g',
  ])
  const authorizer = new StandardAuthorizer(table, { superUsers: [], allowWithoutAcls: false })
  expect(authorizer.allowedOperations(ANN, GROUP, 'g')).toBe((1 << READ) | (1 << DESCRIBE))
  expect(authorizer.allowedOperations(ANN, GROUP, 'h')).toBe((1 << DELETE) | (1 << DESCRIBE))
  expect(authorizer.allowedOperations(ANN, GROUP, 'g') & (1 << ALL)).toBe(0)
  expect(ALTER_CONFIGS).toBe(11)
})

test('the authorizer is configured as in Kafka, and a mistake never silently disables it', () => {
  const create = (properties: Record<string, string>) =>
    createAuthorizer(new Map(Object.entries(properties)), tableOf([]))
  const name = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
  expect(create({})).toBeNull()
  expect(create({ 'authorizer.class.name': ' ' })).toBeNull()
  expect(() => create({ 'authorizer.class.name': 'com.example.Mine' })).toThrow('unknown class')
  const authorizer = create({ 'authorizer.class.name': name, 'super.users': 'User:CN=ann,O=x; User:ann' })
  expect(authorizer?.isAllowed(ANN, READ, TOPIC, 't')).toBe(true)
  expect(authorizer?.isAllowed(caller('CN=ann,O=x'), READ, TOPIC, 't')).toBe(true)
  expect(authorizer?.isAllowed(caller('bob'), READ, TOPIC, 't')).toBe(false)
})

describe('the decision cache', () => {
  const MIB = 1024 * 1024
  const create = (): StandardAuthorizer =>
    new StandardAuthorizer(tableOf(['allow User:* READ topic a*']), { superUsers: [], allowWithoutAcls: false })

  test('stays bounded however many names a client uses', () => {
    const authorizer = create()
    const isWrong = (at: number): boolean =>
      authorizer.isAllowed(ANN, READ, at % 2 === 0 ? TOPIC : GROUP, `a${at}`) !== (at % 2 === 0)
    expect([...Array(100_000).keys()].filter(isWrong)).toEqual([])
    expect(authorizer.keptBytes).toBeLessThan(5 * MIB)
  })

  test('stays bounded for names longer than any topic name', () => {
    const authorizer = create()
    authorizer.isAllowed(ANN, READ, TOPIC, 'a')
    const before = authorizer.keptBytes
    expect(authorizer.isAllowed(ANN, READ, TOPIC, 'a'.repeat(32_000))).toBe(true)
    expect(authorizer.isAllowed(ANN, READ, TOPIC, 'b'.repeat(32_000))).toBe(false)
    expect(authorizer.keptBytes).toBe(before)
  })

  test('stays bounded however many callers connect', () => {
    const authorizer = create()
    const callers = Array.from({ length: 100 }, (_, at) => caller(`user-${at}`))
    const names = Array.from({ length: 5_000 }, (_, at) => `a${'b'.repeat(200)}${at}`)
    for (const client of callers) for (const name of names) authorizer.isAllowed(client, READ, TOPIC, name)
    expect(authorizer.keptBytes).toBeLessThanOrEqual(32 * MIB)
    for (const client of callers) expect(authorizer.isAllowed(client, READ, TOPIC, 'a')).toBe(true)
  })

  test('frees the entries of departed callers when the ACLs change', () => {
    const table = tableOf([])
    const authorizer = new StandardAuthorizer(table, { superUsers: [], allowWithoutAcls: false })
    authorizer.isAllowed(ANN, READ, TOPIC, 'a')
    const before = authorizer.keptBytes
    authorizer.isAllowed(caller('bob'), READ, TOPIC, 'a')
    table.add(rule('allow User:ann READ topic a'))
    expect(authorizer.isAllowed(ANN, READ, TOPIC, 'a')).toBe(true)
    expect(authorizer.keptBytes).toBe(before)
  })

  test('is shared by the connections of one principal from one address', () => {
    const authorizer = create()
    authorizer.isAllowed(caller('ann'), READ, TOPIC, 'a')
    const before = authorizer.keptBytes
    for (let at = 0; at < 1_000; at++) authorizer.isAllowed(caller('ann'), READ, TOPIC, 'a')
    expect(authorizer.keptBytes).toBe(before)
    authorizer.isAllowed(caller('ann', '10.0.0.2'), READ, TOPIC, 'a')
    expect(authorizer.keptBytes).toBeGreaterThan(before)
  })
})

test.each(['__scheduled.payroll', '__undeliverable.payroll'])(
  '%s has the ACLs of its target, and no others',
  (name) => {
    expect(may(['allow User:ann READ topic payroll'], READ, name)).toBe(true)
    expect(may([`allow User:ann READ topic ${name}`, 'allow User:ann READ topic __*'], READ, name)).toBe(false)
    expect(may(['allow User:ann READ topic *', 'deny User:ann READ topic payroll'], READ, name)).toBe(false)
  },
)
