import { X509Certificate } from 'node:crypto'
import { connect, createServer } from 'node:tls'
import { expect, it } from 'vitest'
import { createCa, loadCa } from '../src/index.ts'

const ca = createCa({ name: 'Test ca' })

it('a certificate is accepted by a client that trusts the CA, for its hosts only', async () => {
  const { certificate: cert, key } = ca.issue({ name: 'node-1', hosts: ['kafka.example', '127.0.0.1'] })
  const server = createServer({ cert, key })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as { readonly port: number }
  const problemFor = (servername: string): Promise<string | null> =>
    new Promise((resolve) => {
      const socket = connect({ host: '127.0.0.1', port, servername, ca: ca.certificate })
      socket
        .once('secureConnect', () => resolve(null))
        .once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? ''))
      socket.once('secureConnect', () => socket.destroy())
    })
  expect(await problemFor('kafka.example')).toBeNull()
  expect(await problemFor('other.example')).toBe('ERR_TLS_CERT_ALTNAME_INVALID')
  server.close()
})

it('a stored CA signs as before', () => {
  const { certificate } = loadCa(ca).issue({ name: 'node-2' })
  const issued = new X509Certificate(certificate)
  expect(issued.checkIssued(new X509Certificate(ca.certificate))).toBe(true)
  expect(issued.verify(new X509Certificate(ca.certificate).publicKey)).toBe(true)
  expect(issued.ca).toBe(false)
})

it('a certificate has the requested host names, IP addresses and validity period', () => {
  const hosts = ['kafka.example', '10.0.0.1', '2001:db8::1', '::ffff:1.2.3.4', '::']
  const { certificate } = ca.issue({
    name: 'node-3',
    hosts,
    days: 20_000,
    from: new Date('2026-01-31T12:00:00Z'),
  })
  const issued = new X509Certificate(certificate)
  expect(issued.subjectAltName?.toLowerCase()).toBe(
    'dns:kafka.example, ip address:10.0.0.1, ip address:2001:db8:0:0:0:0:0:1, ip address:0:0:0:0:0:ffff:102:304, ip address:0:0:0:0:0:0:0:0',
  )
  expect([issued.validFrom, issued.validTo]).toEqual(['Jan 31 11:00:00 2026 GMT', 'Nov  3 12:00:00 2080 GMT'])
})

it('the certificate and the key of a stored CA must belong together', () => {
  const { key } = createCa({ name: 'Other' })
  expect(() => loadCa({ certificate: ca.certificate, key })).toThrow('do not match')
})

it('a name that could change the meaning of rules is refused', () => {
  expect(() => ca.issue({ name: 'node-1,O=Other' })).toThrow('is not a valid certificate name')
})
