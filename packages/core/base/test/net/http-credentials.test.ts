import { expect, it } from 'vitest'
import { credentialsInUrl } from '../../src/index.ts'

it.each([
  ['http://ada:p%3Aw@host', 'ada:p:w'],
  ['http://ada:100%@host', 'ada:100%'],
  ['http://ada:5%of%C3%A9-%FF@host', 'ada:5%ofé-%FF'],
  ['http://ada@host', 'ada:'],
  ['http://host', null],
])('reads the credentials in %s', (url, login) => expect(credentialsInUrl(new URL(url))).toBe(login))
