import { createHook } from 'node:async_hooks'
import { expect, it, onTestFinished } from 'vitest'
import { createAuthenticator } from '../../src/security/sasl.ts'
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

it('connections share one key derivation until the password, the salt or the iterations change', async () => {
  let derivations = 0
  const hook = createHook({ init: (_, type) => void (derivations += Number(type === 'PBKDF2REQUEST')) }).enable()
  onTestFinished(() => void hook.disable())
  let password = 'pencil'
  const authenticator = createAuthenticator({ ...LOGIN, password: () => password })
  const connect = async (parameters: string): Promise<number> => {
    const exchange = authenticator.begin({ host: 'broker', port: 9092 })
    const [, nonce] = text((await exchange.next()).value).split(',r=')
    await exchange.next(Buffer.from(`r=${nonce}x,${parameters}`))
    return derivations
  }
  await Promise.all([connect('s=AAAA,i=4096'), connect('s=AAAA,i=4096')])
  expect(await connect('s=AAAA,i=4096')).toBe(1)
  expect(await connect('s=BBBB,i=4096')).toBe(2)
  expect(await connect('s=BBBB,i=4097')).toBe(3)
  password = 'pen'
  expect(await connect('s=BBBB,i=4097')).toBe(4)
})
