import { expect, test } from 'vitest'
import { parseJaas } from '../src/index.ts'

test('a login module is read with its options, quoted or not', () => {
  const text = String.raw`org.apache.kafka.common.security.plain.PlainLoginModule required
    username="admin" password="say \"hi\";" user_alice=pw-1 /* a comment */ user_bob="=";`
  expect(parseJaas(text)).toEqual({
    name: 'PlainLoginModule',
    options: new Map([
      ['username', 'admin'],
      ['password', 'say "hi";'],
      ['user_alice', 'pw-1'],
      ['user_bob', '='],
    ]),
  })
})

test.each(['\n', '\r\n', '\r'])('a comment ends at the line end %j', (end) =>
  expect(parseJaas(`a.PlainLoginModule required // users${end}user_ann="1"\n;`)).toMatchObject({
    options: new Map([['user_ann', '1']]),
  }),
)

test('single quotation marks enclose a value like double ones', () => {
  const text = String.raw`a.PlainLoginModule required username='ann' password='say "hi"; it\'s' user_bob="'" user_eve=it's;`
  expect(parseJaas(text)).toMatchObject({
    options: new Map([
      ['username', 'ann'],
      ['password', `say "hi"; it's`],
      ['user_bob', "'"],
      ['user_eve', "it's"],
    ]),
  })
})

test.each([
  ['', 'must begin with'],
  ['a.PlainLoginModule user_a="hush";', 'must be followed by "required"'],
  ['a.PlainLoginModule required user_a="hush"', 'must end with a semicolon'],
  ['a.PlainLoginModule required user_a="hush;', 'quotation mark'],
  ["a.PlainLoginModule required user_a='hush;", 'quotation mark'],
  ['a.PlainLoginModule required user_a "hush";', 'after "user_a"'],
  ['a.PlainLoginModule required "hush"="x";', 'after "required"'],
])('%s is rejected without revealing its passwords', (text, reason) => {
  expect(parseJaas(text)).toContain(reason)
  expect(parseJaas(text)).not.toContain('hush')
})
