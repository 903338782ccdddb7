import type { AddressInfo } from 'node:net'
import { createServer } from 'node:tls'
import { createCa } from '@millrace/certificates'
import type { Client } from '@millrace/client'
import { expect, it } from 'vitest'
import type { Finding } from '../../src/finding.ts'
import { watchCertificates } from '../../src/watch/certificate-watch.ts'

it.each([
  [10, ['The certificate of broker 2 expires in 9 days']],
  [300, []],
])('warns of a certificate that is valid for %d days: %s', async (days, messages) => {
  const ca = createCa({ name: 'test' })
  const { key, certificate } = ca.issue({ name: 'broker', hosts: ['127.0.0.1'], days })
  const server = createServer({ key, cert: certificate })
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as AddressInfo
  const brokers = [{ id: 2, host: '127.0.0.1', port }]
  const client = { admin: { describeCluster: () => Promise.resolve({ brokers }) } } as unknown as Client
  let stop = (): void => undefined
  const found = await new Promise<readonly Finding[]>((resolve) => {
    const report = (_source: string, findings: readonly Finding[]): void => resolve(findings)
    stop = watchCertificates({ client, tls: { ca: ca.certificate }, report })
  })
  stop()
  server.close()
  expect(found.map(({ message }) => message.split(',')[0])).toEqual(messages)
})
