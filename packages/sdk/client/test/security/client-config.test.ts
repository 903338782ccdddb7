import { createCa } from '@millrace/certificates'
import { X509Certificate } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it, vi } from 'vitest'
import { clientConfig, connectionOptions, createClient } from '../../src/index.ts'

const directory = mkdtempSync(join(tmpdir(), 'millrace-config-'))
afterAll(() => rmSync(directory, { recursive: true, force: true }))

const ca = createCa({ name: 'Test authority' })
const alice = ca.issue({ name: 'alice' })
/** Joins a PEM text into a single line, as many tools do. */
const oneLine = (pem: string): string => pem.trim().replaceAll('\n', ' ')

it('a file for librdkafka is read, or the error names the equivalent setting', async () => {
  const path = join(directory, 'librdkafka-ca.pem')
  writeFileSync(path, ca.certificate)
  const settings = {
    'security.protocol': 'sasl_ssl',
    'ssl.ca.location': path,
    'sasl.mechanisms': 'PLAIN',
    'sasl.username': 'alice',
    'sasl.password': 'a "b"',
  }
  expect(await clientConfig(settings)).toEqual({
    tls: { allowPartialTrustChain: true, ca: ca.certificate },
    sasl: { mechanism: 'PLAIN', username: 'alice', password: 'a "b"' },
  })
  await expect(clientConfig({ ...settings, 'ssl.key.location': 'key.pem' })).rejects.toMatchObject({
    fix: expect.stringContaining('Use ssl.keystore.location'),
  })
})

it('a properties file has all that a client needs', async () => {
  const path = join(directory, 'client.properties')
  writeFileSync(
    path,
    [
      'bootstrap.servers=kafka-1:9092, kafka-2:9092',
      'security.protocol=SASL_SSL',
      'sasl.mechanism=SCRAM-SHA-512',
      String.raw`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" \ `.trimEnd(),
      '  password="a b";',
      `ssl.truststore.certificates=${oneLine(ca.certificate)}`,
      'ssl.endpoint.identification.algorithm=',
      'acks=all',
    ].join('\n'),
  )
  const config = await clientConfig(path)
  expect(config).toEqual({
    bootstrap: ['kafka-1:9092', 'kafka-2:9092'],
    tls: { allowPartialTrustChain: true, ca: ca.certificate, checkName: false },
    sasl: { mechanism: 'SCRAM-SHA-512', username: 'alice', password: 'a b' },
  })
  expect(() => createClient({ bootstrap: ['127.0.0.1:1'], ...config })).not.toThrow()
})

it('a client certificate can be in a PEM file or in the settings', async () => {
  const path = join(directory, 'alice.pem')
  writeFileSync(path, alice.key + alice.certificate)
  const common = { 'security.protocol': 'SSL' }
  const inFile = await clientConfig({ ...common, 'ssl.keystore.location': path })
  const inside = await clientConfig({
    ...common,
    'ssl.keystore.key': oneLine(alice.key),
    'ssl.keystore.certificate.chain': oneLine(alice.certificate),
  })
  expect(inside.tls).toEqual({ key: alice.key, cert: alice.certificate })
  for (const config of [inFile, inside])
    expect(() => createClient({ bootstrap: ['127.0.0.1:1'], ...config })).not.toThrow()
})

it('versions and cipher suites have the names of Java', async () => {
  const config = await clientConfig({
    'security.protocol': 'SSL',
    'ssl.enabled.protocols': 'TLSv1.2',
    'ssl.cipher.suites': 'TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256',
  })
  expect(config.tls).toEqual({
    minVersion: 'TLSv1.2',
    maxVersion: 'TLSv1.2',
    ciphers: 'ECDHE-RSA-AES256-GCM-SHA384:ECDHE-RSA-CHACHA20-POLY1305',
  })
})

it('a token can be in a file', async () => {
  const path = join(directory, 'token')
  writeFileSync(path, 'abc\n')
  const { sasl } = await clientConfig({
    'security.protocol': 'SASL_SSL',
    'sasl.mechanism': 'OAUTHBEARER',
    'sasl.oauthbearer.token.endpoint.url': `file://${path}`,
    'sasl.jaas.config': 'OAuthBearerLoginModule required extension_logicalCluster="lkc-1";',
  })
  expect(sasl).toMatchObject({ mechanism: 'OAUTHBEARER', extensions: { logicalCluster: 'lkc-1' } })
  expect(await (sasl as { token: () => Promise<string> }).token()).toBe('abc')
})

it.each([
  [{ 'ssl.truststore.location': '/nowhere.pem' }, 'security.protocol is missing, but ssl.truststore.location is set'],
  [{ 'security.protocol': 'TLS' }, 'security.protocol cannot be TLS'],
  [{ 'security.protocol': 'SSL', 'ssl.truststore.location': '/nowhere.pem' }, 'cannot be read'],
  // A truststore without a certificate must be rejected early, or connecting would fail with a misleading error.
  [
    { 'security.protocol': 'SSL', 'ssl.truststore.certificates': oneLine(alice.key) },
    'ssl.truststore.certificates has no readable certificate',
  ],
  [{ 'security.protocol': 'SSL', 'ssl.engine.factory.class': 'X' }, 'ssl.engine.factory.class is not supported'],
  [{ 'security.protocol': 'SASL_SSL' }, 'sasl.mechanism is missing'],
  [{ 'security.protocol': 'SASL_SSL', 'sasl.mechanism': 'PLAIN' }, 'sasl.jaas.config is missing'],
])('the settings %o are refused', async (settings, problem) => {
  await expect(clientConfig(settings as Record<string, string>)).rejects.toThrow(problem)
})

it('a JKS file is refused with the command that converts it', async () => {
  const path = join(directory, 'trust.jks')
  writeFileSync(path, Buffer.from('feedfeed00000002', 'hex'))
  await expect(clientConfig({ 'security.protocol': 'SSL', 'ssl.truststore.location': path })).rejects.toMatchObject({
    fix: expect.stringContaining(`keytool -importkeystore -srckeystore ${path}`) as string,
  })
})

it('a PKCS12 file is read with its password, and refused with another one', async () => {
  const stores = join(import.meta.dirname, '../../../../core/certificates/test/stores')
  const settings = { 'security.protocol': 'SSL', 'ssl.truststore.location': join(stores, 'openssl-trusted.p12') }
  const { tls } = await clientConfig({ ...settings, 'ssl.truststore.password': 'pass-word' })
  expect(tls).toEqual({
    allowPartialTrustChain: true,
    ca: new X509Certificate(readFileSync(join(stores, 'java.pem'))).toString(),
  })
  await expect(clientConfig({ ...settings, 'ssl.truststore.password': 'wrong' })).rejects.toMatchObject({
    message: expect.stringContaining('the password is wrong') as string,
    fix: 'Check ssl.truststore.password.',
  })
})

it('a properties file is read as editors save it', async () => {
  const path = join(directory, 'saved.properties')
  const login = 'required username="eva" password="Grün";'
  const text = [
    'client.id=shop',
    'security.protocol=SASL_PLAINTEXT',
    'sasl.mechanism=PLAIN',
    `sasl.jaas.config=X ${login}`,
  ]
  const saved = [
    Buffer.from(`\uFEFF${text.join('\r\n')}`),
    Buffer.from(`\uFEFF${text.join('\n')}`, 'utf16le'),
    Buffer.from(text.join('\n'), 'latin1'),
  ]
  for (const bytes of saved) {
    writeFileSync(path, bytes)
    expect(await clientConfig(path)).toMatchObject({ clientId: 'shop', sasl: { username: 'eva', password: 'Grün' } })
  }
})

it("broker settings in a client's file are ignored", async () => {
  const ofServers = { 'ssl.client.auth': 'required', 'sasl.enabled.mechanisms': 'PLAIN' }
  expect(await clientConfig({ 'security.protocol': 'SSL', ...ofServers })).toEqual({ tls: {} })
  expect(await clientConfig(ofServers)).toEqual({})
})

it('certificates are used however their file was saved', async () => {
  const path = join(directory, 'authorities.pem')
  const other = createCa({ name: 'Other authority' })
  const both = ca.certificate + other.certificate
  const saved = [`\uFEFF${both}`, oneLine(both), ca.certificate.trim() + other.certificate]
  for (const text of saved) {
    writeFileSync(path, text)
    const { tls } = await clientConfig({ 'security.protocol': 'SSL', 'ssl.truststore.location': path })
    expect(tls).toEqual({ allowPartialTrustChain: true, ca: both })
  }
  // Write the certificate in DER format, as Windows exports it.
  writeFileSync(path, new X509Certificate(other.certificate).raw)
  const { tls } = await clientConfig({ 'security.protocol': 'SSL', 'ssl.truststore.location': path })
  expect(tls).toEqual({ allowPartialTrustChain: true, ca: other.certificate })
})

it('a misspelled security.protocol does not mean a connection without encryption', async () => {
  await expect(clientConfig({ 'securty.protocol': 'SSL' })).rejects.toMatchObject({
    message: 'securty.protocol is unknown',
    fix: 'Did you mean security.protocol?',
  })
})

it('connection options need the addresses, and null stands for no security', async () => {
  await expect(connectionOptions({ 'client.id': 'billing' })).rejects.toThrow('bootstrap.servers is missing')
  const connection = await connectionOptions({ 'bootstrap.servers': 'a:1, b:2' })
  expect(connection).toEqual({ bootstrap: ['a:1', 'b:2'] })
  await createClient({ ...connection, tls: null, sasl: null }).close()
})

it.each([
  ['true', 'urn%3Ashop:a%2Bb%3D'],
  ['false', 'urn:shop:a+b='],
])('with sasl.oauthbearer.header.urlencode=%s the identity provider gets %s', async (urlencode, sent) => {
  const rejection = Response.json({ error: `a+b= in ${sent}` }, { status: 401 })
  using fetched = vi.spyOn(globalThis, 'fetch').mockResolvedValue(rejection)
  const { sasl } = await clientConfig({
    'security.protocol': 'SASL_SSL',
    'sasl.mechanism': 'OAUTHBEARER',
    'sasl.oauthbearer.token.endpoint.url': 'https://login.example/token',
    'sasl.oauthbearer.header.urlencode': urlencode,
    'sasl.jaas.config': 'OAuthBearerLoginModule required clientId="urn:shop" clientSecret="a+b=";',
  })
  await expect((sasl as { token: () => Promise<string> }).token()).rejects.toThrow(/\(hidden\) in .*:\(hidden\)/)
  expect(fetched.mock.calls[0]?.[1]?.headers).toMatchObject({ authorization: `Basic ${btoa(sent)}` })
})

it('rejects a misspelled value of sasl.oauthbearer.header.urlencode', async () => {
  const config = clientConfig({
    'security.protocol': 'SASL_SSL',
    'sasl.mechanism': 'OAUTHBEARER',
    'sasl.oauthbearer.token.endpoint.url': 'https://login.example/token',
    'sasl.oauthbearer.header.urlencode': 'ture',
  })
  await expect(config).rejects.toThrow('sasl.oauthbearer.header.urlencode is not a boolean')
})

it('bootstrap.servers may repeat the protocol and end with a comma', async () => {
  const servers = { 'bootstrap.servers': 'SSL://127.0.0.1:1, ' }
  expect(await clientConfig({ ...servers, 'security.protocol': 'SSL' })).toMatchObject({ bootstrap: ['127.0.0.1:1'] })
  await expect(connectionOptions(servers).then(createClient)).rejects.toThrow('is not host:port')
})
