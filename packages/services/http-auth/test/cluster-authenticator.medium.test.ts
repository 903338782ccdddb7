import { once } from 'node:events'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { createTestCluster } from '@millrace/testing'
import { expect, it, onTestFinished, vi } from 'vitest'
import { ClusterAuthenticator } from '../src/cluster-authenticator.ts'

/** A delay that outlasts the retries of an authentication check. */
const AFTER_RETRIES_MS = 16_000

const basic = (login: string): string => `Basic ${Buffer.from(login).toString('base64')}`

it('names the user of a cluster whose password is right', async () => {
  await using cluster = await createTestCluster({ nodes: 1, users: { server: 'its-own', ada: 'pass:word' } })
  const { bootstrap, ca } = cluster
  const sasl = { mechanism: 'PLAIN', username: 'server', password: 'its-own' } as const
  const logins = new ClusterAuthenticator({
    connection: { bootstrap, tls: { ca: ca ?? '' }, sasl },
  })
  expect(await logins.check(basic('ada:pass:word'))).toEqual({ user: 'ada' })
  for (const wrong of [undefined, basic('ada:wrong'), basic('eve:pass:word'), basic('ada:'), 'Bearer a.b.c'])
    expect(await logins.check(wrong)).toEqual({ problem: 'needs login' })
})

it.each(['PLAIN,SCRAM-SHA-256,SCRAM-SHA-512', 'PLAIN'])(
  'a server that has a token itself checks passwords in a cluster with %s',
  async (mechanisms) => {
    const properties = { 'listener.name.clients.sasl.enabled.mechanisms': mechanisms }
    await using cluster = await createTestCluster({ users: { ada: 'secret' }, properties })
    const sasl = { mechanism: 'OAUTHBEARER', token: () => 'a.b.c' } as const
    const logins = new ClusterAuthenticator({ connection: { ...cluster.login('ada').connection, sasl } })
    expect(await logins.check(basic('ada:secret'))).toEqual({ user: 'ada' })
    expect(await logins.check(basic('ada:wrong'))).toEqual({ problem: 'needs login' })
  },
)

it('a login is checked again after a minute, also when the time was set back', async () => {
  const cluster = await createTestCluster({ nodes: 1, users: { server: 'its-own', ada: 'secret' } })
  const { bootstrap, ca } = cluster
  const sasl = { mechanism: 'PLAIN', username: 'server', password: 'its-own' } as const
  const logins = new ClusterAuthenticator({
    connection: { bootstrap, tls: { ca: ca ?? '' }, sasl },
  })
  expect(await logins.check(basic('ada:secret'))).toEqual({ user: 'ada' })
  await cluster.close()
  expect(await logins.check(basic('ada:secret'))).toEqual({ user: 'ada' })
  const successor = createServer((socket) => socket.destroy()).listen(Number(bootstrap[0]?.split(':')[1]), '127.0.0.1')
  const asked = once(successor, 'connection')
  const [date, steady] = [Date.now.bind(Date), performance.now.bind(performance)]
  const clocks = [
    vi.spyOn(Date, 'now').mockImplementation(() => date() - 3_600_000),
    vi.spyOn(performance, 'now').mockImplementation(() => steady() + 61_000),
  ]
  try {
    const check = logins.check(basic('ada:secret')).catch(() => undefined)
    await asked
    clocks[1]?.mockImplementation(() => steady() + 61_000 + AFTER_RETRIES_MS)
    await check
  } finally {
    successor.close()
    for (const clock of clocks) clock.mockRestore()
  }
})

it('sixteen users can log in at a time, and the next one must try again', async () => {
  const sockets: Socket[] = []
  const silent = createServer((socket) => sockets.push(socket.on('error', () => {}))).listen(0, '127.0.0.1')
  await once(silent, 'listening')
  const bootstrap = [`127.0.0.1:${(silent.address() as AddressInfo).port}`]
  const sasl = { mechanism: 'PLAIN', username: 'worker', password: 'secret' } as const
  const logins = new ClusterAuthenticator({ connection: { bootstrap, sasl } })
  const logIn = (password: number) =>
    logins.check(`Basic ${Buffer.from(`ada:${password}`).toString('base64')}`).catch(() => 'no answer')
  const checks = Array.from({ length: 16 }, (_, at) => logIn(at))
  expect(await logIn(16)).toEqual({ problem: 'busy' })
  await expect.poll(() => sockets.length).toBeGreaterThanOrEqual(16)
  const steady = performance.now.bind(performance)
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => steady() + AFTER_RETRIES_MS)
  onTestFinished(() => clock.mockRestore())
  for (const socket of sockets) socket.destroy()
  await Promise.all(checks)
  silent.close()
  for (const socket of sockets) socket.destroy()
})
