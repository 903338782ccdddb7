import { type AddressInfo, createServer, type Server } from 'node:net'
import { TLSSocket } from 'node:tls'
import { runSource } from '@millrace/connect'
import { TestCa, type TestCertificate } from '@millrace/test-servers'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { postgres } from '../src/connector.ts'

const cas = [new TestCa(), new TestCa()] as const
let server: Server
beforeAll(async () => {
  server = startServer(cas[0].issue('/CN=elsewhere', { names: 'DNS:elsewhere' }))
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
})
afterAll(() => {
  server.close()
  for (const ca of cas) ca.remove()
})

/** Starts a fake PostgreSQL server that accepts TLS, and rejects every login. */
function startServer({ certificate: cert, key }: TestCertificate): Server {
  const fields = Buffer.from('SFATAL\0C28P01\0Mthe login is wrong\0\0')
  const refusal = Buffer.concat([Buffer.from([0x45, 0, 0, 0, fields.length + 4]), fields])
  return createServer((socket) => {
    socket
      .on('error', () => undefined)
      .once('data', () => {
        socket.write('S')
        const encrypted = new TLSSocket(socket, { isServer: true, cert, key })
        encrypted.on('error', () => undefined).once('data', () => encrypted.end(refusal))
      })
  })
}

it.each([
  ['require', null, 'the login is wrong'],
  ['require', 0, 'the login is wrong'],
  ['require', 1, 'certificate'],
  ['prefer', 1, 'the login is wrong'],
  ['verify-ca', 0, 'the login is wrong'],
  ['verify-ca', 1, 'certificate'],
  ['verify-full', 0, "does not match certificate's altnames"],
] as const)(
  'with database.sslmode=%s and root certificate %s a server gets the answer: %s',
  async (mode, root, answer) => {
    const reading = runSource(postgres, {
      'topic.prefix': 't',
      'database.hostname': '127.0.0.1',
      'database.port': String((server.address() as AddressInfo).port),
      'database.user': 'ada',
      'database.dbname': 'shop',
      'database.sslmode': mode,
      ...(root !== null && { 'database.sslrootcert': cas[root].path }),
    })
    await expect(reading).rejects.toThrow(answer)
  },
)
