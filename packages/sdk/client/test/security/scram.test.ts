import { expect, it } from 'vitest'
import { scram } from '../../src/security/scram.ts'

const LOGIN = { mechanism: 'SCRAM-SHA-256', username: 'user', password: 'pencil' } as const
const NONCE = 'rOprNGfwEbeRWgbNEkqO'
const CHALLENGE = `r=${NONCE}%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096`

const text = (bytes: Uint8Array | void): string => Buffer.from(bytes ?? []).toString()

it('SCRAM-SHA-256 sends what the example of RFC 7677 sends, and accepts its answer', async () => {
  const exchange = scram(LOGIN, NONCE)
  expect(text((await exchange.next()).value)).toBe(`n,,n=user,r=${NONCE}`)
  const proof = await exchange.next(Buffer.from(CHALLENGE))
  expect(text(proof.value)).toBe(
    `c=biws,r=${NONCE}%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=`,
  )
  const end = await exchange.next(Buffer.from('v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4='))
  expect(end.done).toBe(true)
})

it('a broker that does not know the password is refused', async () => {
  const exchange = scram(LOGIN, NONCE)
  await exchange.next()
  await exchange.next(Buffer.from(CHALLENGE))
  await expect(exchange.next(Buffer.from('v=AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA='))).rejects.toThrow(
    'could not prove that it knows the password',
  )
})

it.each([
  ['another nonce', CHALLENGE.replace(NONCE, 'x'), 'does not match the client nonce'],
  ['too few iterations', CHALLENGE.replace('4096', '1'), 'requests 1 SCRAM iterations'],
  ['endless work', CHALLENGE.replace('4096', '4000000000'), 'requests 4000000000 SCRAM iterations'],
  ['no challenge', 'e=other-error', 'does not match the client nonce'],
])('a broker with %s is refused', async (_what, challenge, problem) => {
  const exchange = scram(LOGIN, NONCE)
  await exchange.next()
  await expect(exchange.next(Buffer.from(challenge))).rejects.toThrow(problem)
})

it('commas and equals signs in a name are escaped', async () => {
  const first = await scram({ ...LOGIN, username: 'a=b,c' }, NONCE).next()
  expect(text(first.value)).toBe(`n,,n=a=3Db=2Cc,r=${NONCE}`)
})
