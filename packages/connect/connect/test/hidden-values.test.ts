import { inspect } from 'node:util'
import { expect, it } from 'vitest'
import { isReference, restoreSecrets, withoutPasswords } from '../src/settings/redaction.ts'
import { Secrets } from '../src/settings/secrets.ts'

it.each([
  ['jdbc:postgresql://ada:p/w@db/shop?ssl=true', 'jdbc:postgresql://ada:[hidden]@db/shop?ssl=true'],
  ['jdbc:mysql://db:3306/shop?user=ada&password=pw&x=1', 'jdbc:mysql://db:3306/shop?user=ada&password=[hidden]&x=1'],
  ['https://a:one@x:9200,https://b:two@y:9200', 'https://a:[hidden]@x:9200,https://b:[hidden]@y:9200'],
  ['postgresql:shop?user=ada&password=pw', 'postgresql:shop?user=ada&password=[hidden]'],
  ['jdbc:postgresql://ada:12345678@db/shop', 'jdbc:postgresql://ada:[hidden]@db/shop'],
  ['http://search:9200/path?mail=a@b', null],
  ['jdbc:postgresql://ada:${file:/s:pw}@db/shop', null],
  ['ada@example.com', null],
])('a response hides the password in %s', (value, shown) => {
  expect(withoutPasswords(value)).toBe(shown ?? value)
  expect(restoreSecrets(withoutPasswords(value), value)).toBe(value)
})

it('keeps the passwords of a URL in which something else was changed', () => {
  const before = 'jdbc:postgresql://ada:one@db/shop?password=two'
  expect(restoreSecrets('jdbc:postgresql://eve:[hidden]@db2/shop?password=[hidden]', before)).toBe(
    'jdbc:postgresql://eve:one@db2/shop?password=two',
  )
  expect(restoreSecrets('jdbc:postgresql://db/shop?password=[hidden]', before)).toBeNull()
  expect(restoreSecrets('[hidden]', undefined)).toBeNull()
})

it.each([
  ['${file:/s:user}:${file:/s:password}', true],
  ['${env:PASSWORD}', true],
  ['x${env:PASSWORD}', false],
  ['secret', false],
  ['${'.repeat(100_000), false],
])('%.40s has nothing but references: %s', (value, expected) => {
  expect(isReference(value)).toBe(expected)
})

it('redacts secrets in every form in which errors quote them', () => {
  const secrets = new Secrets()
  for (const value of ['Sword+Fish', 'ada:longpassword', 'no', 'true']) secrets.add(value)
  expect(secrets.redact('xSword+Fishx sword%2Bfish longpassword no not true')).toBe(
    'x[hidden]x [hidden] [hidden] [hidden] not true',
  )
  secrets.add('org.example.PlainLoginModule required username="worker" password="turbot";')
  expect(secrets.redact('Missing required turbot of worker')).toBe('Missing required [hidden] of worker')
  // A small number, as from tasks.max=${env:TASKS}, is not treated as a secret.
  secrets.add('2')
  expect(secrets.redact('waiting 2 s')).toBe('waiting 2 s')
  const error = new Error('at Sword+Fish', { cause: new Error('Sword+Fish') })
  expect(secrets.redactError(error)).toBe(error)
  expect([error.message, error.stack, (error.cause as Error).message].join()).not.toContain('Sword')
})

it('redacts secrets in all parts of an error', () => {
  const secrets = new Secrets()
  secrets.add('swordfish')
  const hidden = (error: unknown): string => inspect(secrets.redactError(error), { depth: 10, showHidden: true })
  const inner = new Error('at swordfish')
  const all = new AggregateError([inner, 'swordfish', Object.freeze(new Error('swordfish'))], 'none of swordfish')
  const request = { headers: new Map([['token', 'swordfish']]), seen: new Set(['swordfish']), all }
  const config = { password: 'swordfish', hosts: ['swordfish'], request }
  const error = Object.assign(new Error('no answer', { cause: all }), { config })
  Object.assign(all, { error })
  expect(hidden(error)).not.toContain('swordfish')
  expect(error.config.hosts).toEqual(['[hidden]'])
  expect(all.errors[0]).toBe(inner)
})

it('shows a copy of a frozen error', () => {
  const secrets = new Secrets()
  secrets.add('swordfish')
  const cause = new Error('no answer')
  const error = Object.freeze(Object.assign(new TypeError('at swordfish', { cause }), { code: 'EREFUSED' }))
  const shown = secrets.redactError(error) as TypeError
  expect(shown).toBeInstanceOf(TypeError)
  expect([shown.name, shown.message, shown.cause]).toEqual(['TypeError', 'at [hidden]', cause])
  // Check the enumerable properties, which are what a logger writes.
  expect(Object.entries(shown)).toEqual([['code', 'EREFUSED']])
  expect(shown.stack).not.toContain('swordfish')
})
