import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { RegistryConnection } from '@millrace/registry'
import { expect, it, onTestFinished } from 'vitest'
import { registryConnection } from '../../src/schemas/registry-access.ts'

const HTTPS = 'https://registry:8081'
const SCRAM = [
  'security.protocol=SASL_PLAINTEXT',
  'sasl.mechanism=SCRAM-SHA-512',
  'sasl.jaas.config=ScramLoginModule required username="ada" password="secret";',
]
const KERBEROS = ['security.protocol=SASL_SSL', 'sasl.mechanism=GSSAPI']

function connectionTo(registry: string, lines: readonly string[]): Promise<RegistryConnection> {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-registry-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const commandConfig = join(directory, 'client.properties')
  writeFileSync(commandConfig, lines.join('\n'))
  return registryConnection({ registry, commandConfig })
}

it.each([[[]], [['security.protocol=PLAINTEXT']], [SCRAM]])('ssl.* applies to HTTPS beside %j', async (lines) => {
  const { tls } = await connectionTo(HTTPS, [...lines, 'ssl.cipher.suites=TLS_AES_256_GCM_SHA384'])
  expect(tls).toMatchObject({ ciphers: 'TLS_AES_256_GCM_SHA384' })
})

it('does not read the settings of the brokers that the registry does not use', async () => {
  const url = 'http://registry:8081'
  expect(await connectionTo(url, [...KERBEROS, 'ssl.truststore.location=/missing.jks'])).toEqual({ url: [url] })
  const { auth } = await connectionTo(HTTPS, [...KERBEROS, 'basic.auth.user.info=ci:secret'])
  expect(auth).toEqual({ username: 'ci', password: 'secret' })
})

it('uses the credentials of the cluster over HTTPS, and over HTTP only on request', async () => {
  const ada = { username: 'ada', password: 'secret' }
  const url = 'http://registry:8081'
  expect(await connectionTo(HTTPS, SCRAM)).toMatchObject({ connection: { sasl: ada } })
  expect(await connectionTo(url, SCRAM)).toEqual({ url: [url] })
  expect(await connectionTo(url, [...SCRAM, 'basic.auth.credentials.source=SASL_INHERIT'])).toMatchObject({ auth: ada })
})
