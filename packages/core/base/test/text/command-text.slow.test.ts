import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { commandText } from '../../src/index.ts'

it('plain names stay as they are', () => {
  for (const name of ['orders', 'billing-1', 'a/b.properties', '10.0.0.1:9092']) expect(commandText(name)).toBe(name)
})

it.each([
  '',
  'two words',
  "it's; rm -rf $HOME `id` \\ !",
  '*.txt "x" & | > < # ~',
  "line\nbreak \u001b[31m'red\\",
  'tür \u0085a\u202eb €',
])('a shell reads %j as one argument with the same text', (name) => {
  const env = { ...process.env, LC_ALL: 'C.UTF-8' }
  expect(execFileSync('bash', ['-c', `printf %s ${commandText(name)}`], { env }).toString()).toBe(name)
  expect(commandText(name)).not.toMatch(/[\p{Cc}\p{Bidi_Control}]/u)
})
