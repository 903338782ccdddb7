import { parseProperties } from '@millrace/base'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { nodeSettings } from '../../src/node-settings.ts'
import { freePort } from '../dev-ports.ts'
import { ended, startProcess } from '../cli-process.ts'
import { input, jsonLines, run } from '../command.ts'

const directory = mkdtempSync(join(tmpdir(), 'millrace-security-'))
afterAll(() => rmSync(directory, { recursive: true, force: true }))

describe('the compose file of a secured cluster', () => {
  const compose = readFileSync(new URL('../../../../deploy/compose.secure.yaml', import.meta.url), 'utf8')
  const made = join(directory, 'containers')
  beforeAll(() => run(['security', 'init', made, '--containers']))

  it.each([1, 2, 3])("gives node %i another port if its variable is set, and otherwise keeps the file's port", (id) => {
    const config = join(made, `node-${id}.properties`)
    const [, whenSet = ''] =
      new RegExp(`ADVERTISED_LISTENERS: "\\$\\{MILLRACE_PORT_${id}:\\+(.*)\\}"`).exec(compose) ?? []
    const hostPort = (value: string): number | undefined => {
      vi.stubEnv('MILLRACE_ADVERTISED_LISTENERS', value)
      const { config: node, problems } = nodeSettings({ config })
      vi.unstubAllEnvs()
      expect(problems).toEqual([])
      expect(node?.listeners[0]?.advertised).toEqual({ host: `n${id}`, port: 9092 })
      return node?.listeners.find(({ name }) => name === 'HOST')?.advertised.port
    }
    expect(hostPort('')).toBe(9091 + id)
    expect(hostPort(whenSet.replace(`$MILLRACE_PORT_${id}`, '19999'))).toBe(19_999)
  })
})

describe('a cluster with logins', () => {
  const file = join(directory, 'client.properties')
  let cluster: TestCluster

  beforeAll(async () => {
    cluster = await createTestCluster({ users: { root: 'root-secret' }, http: true })
    writeFileSync(join(directory, 'authority.pem'), cluster.ca as string)
    writeFileSync(file, settings('root', 'root-secret'))
  })
  afterAll(() => cluster.close())

  const settings = (user: string, password: string): string =>
    [
      `bootstrap.servers=${cluster.bootstrap.join(',')}`,
      'security.protocol=SASL_SSL',
      `ssl.truststore.location=${join(directory, 'authority.pem')}`,
      'sasl.mechanism=SCRAM-SHA-256',
      `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="${password}";`,
    ].join('\n')

  it('is used with a properties file, or with variables', async () => {
    expect(await run(['topic', 'create', 'orders', '--command-config', file])).toMatchObject({ code: 0 })
    for (const line of settings('root', 'root-secret').split('\n')) {
      const [, key = '', value = ''] = /^([^=]+)=(.*)$/.exec(line) ?? []
      vi.stubEnv(`MILLRACE_CLIENT_${key.toUpperCase().replaceAll('.', '_')}`, value)
    }
    const listed = await run(['topic', 'list', '--json'])
    vi.unstubAllEnvs()
    expect(jsonLines(listed)).toMatchObject([{ topic: 'orders' }])
  })

  it('shows its HTTP endpoints and its certificates to the doctor', async () => {
    const { stdout, code } = await run(['doctor', '--command-config', file])
    expect(stdout).toMatch(/^ok {6}certificates The certificates of 1 addresses are valid/m)
    expect(stdout).toMatch(/^ok {6}clocks/m)
    expect(code).toBe(0)
  })

  it('gets users whose passwords are read from standard input or a file', async () => {
    const user = (...args: string[]) => run(['user', ...args, '--command-config', file], input(['from stdin\n']))
    expect(await user('add', 'alice')).toMatchObject({ code: 0, stderr: 'Added alice.\n' })
    const other = join(directory, 'alice.properties')
    writeFileSync(other, settings('alice', 'from stdin'))
    expect(await run(['topic', 'list', '--command-config', other])).toMatchObject({ code: 0 })

    writeFileSync(join(directory, 'password'), 'from a file\n')
    const changed = await user('add', 'alice', '--password-file', join(directory, 'password'))
    expect(changed.stderr).toBe('Changed the password of alice.\n')
    const refused = await run(['topic', 'list', '--command-config', other])
    expect(refused.code).toBe(1)
    expect(refused.stderr).toMatch(/as alice with SCRAM-SHA-256[^]*Check the user name and the password/)
    expect(refused.stderr).not.toContain('from stdin')

    expect((await user('list')).stdout).toMatch(/^alice +SCRAM-SHA-256, SCRAM-SHA-512$/m)
    expect(await user('remove', '--yes', 'alice')).toMatchObject({ code: 0 })
    expect(await user('remove', 'alice')).toMatchObject({ code: 1, stderr: expect.stringContaining('no password') })
  })

  it("changes the password for the command's own mechanism first, so that an interrupted command can be repeated", async () => {
    const own = join(directory, 'chief.properties')
    const { scram } = cluster.client.admin
    await scram.set([{ user: 'chief', mechanism: 'SCRAM-SHA-512', password: 'chief-secret' }])
    writeFileSync(own, settings('chief', 'chief-secret').replace('SCRAM-SHA-256', 'SCRAM-SHA-512'))
    const set = vi.spyOn(Object.getPrototypeOf(scram) as typeof scram, 'set')
    const changed = await run(['user', 'add', 'chief', '--command-config', own], input(['new-secret\n']))
    const mechanisms = set.mock.calls.flatMap(([users]) => users.map(({ mechanism }) => mechanism))
    set.mockRestore()
    expect(changed).toMatchObject({ code: 0 })
    expect(mechanisms).toEqual(['SCRAM-SHA-512', 'SCRAM-SHA-256'])
  })

  it('says what it means to remove the user of the command', async () => {
    const own = join(directory, 'boss.properties')
    writeFileSync(own, settings('boss', 'boss-secret'))
    await cluster.client.admin.scram.set([{ user: 'boss', mechanism: 'SCRAM-SHA-256', password: 'boss-secret' }])
    const { code, stderr } = await run(['user', 'remove', '--yes', 'boss', '--command-config', own])
    expect(stderr).toMatch(
      /^This command is authenticated as boss\. No password of boss will be valid afterwards.*\nRemoved boss\.\n$/,
    )
    expect(code).toBe(0)
  })

  it.each([
    ['security.protocol=SSL\nssl.truststore.locaton=x', /ssl.truststore.locaton is not supported\nDid you mean/],
    ['sasl.mechanism=PLAIN', /security.protocol is missing, but sasl.mechanism is set/],
    ['security.protocol=SASL_SSL\nsasl.mechanism=GSSAPI', /sasl.mechanism cannot be GSSAPI/],
    ['security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.jaas.config=X required password="hush"', /semicolon/],
    // If these files were accepted, the command would fall back to the local cluster.
    ['bootstrap.server=127.0.0.1:1', /bootstrap.server is not a setting of a properties file\nSet bootstrap.servers=/],
    ['{ "bootstrap.servers": "127.0.0.1:1" }', /wrong.properties: .* is not a setting/],
    ['bootstrap.servers="127.0.0.1:1"', /wrong.properties: bootstrap.servers: .* is not host:port/],
  ])('is not connected to with the settings %j', async (text, problem) => {
    const wrong = join(directory, 'wrong.properties')
    writeFileSync(wrong, text)
    const { code, stderr } = await run(['topic', 'list', '--command-config', wrong])
    expect(stderr).toMatch(problem)
    expect(stderr).not.toContain('hush')
    expect(code).toBe(1)
  })
})

describe('millrace security init --external', () => {
  const made = join(directory, 'external')
  const init = (...args: string[]) => run(['security', 'init', made, ...args])
  const setting = (file: string, name: string): string | undefined =>
    parseProperties(readFileSync(join(made, file), 'utf8')).find(({ key }) => key === name)?.value

  it('adds addresses to a directory, keeps them in a renewal, and removes them', async () => {
    await init('--hosts', 'a,b')
    await init('--external', 'out.example:30094,10.0.0.7')
    rmSync(join(made, 'node-2.properties'))
    expect((await init()).stderr).not.toContain('Replaced')
    expect(setting('node-2.properties', 'advertised.listeners')).toBe(
      'CLIENTS://b:9092,EXTERNAL://10.0.0.7:9094,NODES://b:9093',
    )
    expect(setting('admin.properties', 'bootstrap.servers')).toBe('a:9092,b:9092')
    expect(setting('admin-external.properties', 'bootstrap.servers')).toBe('out.example:30094,10.0.0.7:9094')
    await init('--external', '')
    expect(setting('node-2.properties', 'listeners')).toBe('CLIENTS://:9092,NODES://:9093')
    expect(readdirSync(made)).not.toContain('admin-external.properties')
  })

  it.each([
    [['--hosts', 'a,b', '--external', 'c'], 'is 1, not 2'],
    [['--hosts', 'a,b', '--external', 'c,c:9094'], 'two nodes have the address c:9094'],
    [['--hosts', 'a', '--external', 'c:70000'], 'is not an address'],
    [['--external', 'c,d,e'], 'needs --hosts'],
  ])('refuses %j', async (args, message) => {
    expect((await run(['security', 'init', join(directory, 'refused'), ...args])).stderr).toContain(message)
  })
})

describe('millrace security init', () => {
  const edit = (file: string, from: RegExp, to: string): void =>
    writeFileSync(file, readFileSync(file, 'utf8').replace(from, to))

  it('makes a node and an administrator who can use it at once', async () => {
    const port = await freePort()
    const made = join(directory, 'secure')
    const args = ['security', 'init', made, '--nodes', '1', '--port', String(port)]
    expect(await run(args)).toMatchObject({ code: 0 })
    const admin = join(made, 'admin.properties')
    expect(statSync(admin).mode & 0o777).toBe(0o600)

    const node = startProcess('server', '--config', join(made, 'node-1.properties'))
    const output = ended(node)
    const topicExists = vi.waitFor(
      async () => {
        const created = await run(['topic', 'create', 'orders', '--if-not-exists', '--command-config', admin])
        expect([created.code, created.stderr]).toEqual([0, expect.anything()])
      },
      { timeout: 240_000, interval: 200 },
    )
    const ending = output.then(({ stderr }) => expect.fail(`the node has ended: ${stderr}`))
    await Promise.race([topicExists, ending])
    const written = await run(['produce', 'orders', '--value', 'order 1', '--command-config', admin])
    expect(written.stdout).toBe('Wrote offset 0 of partition 0.\n')
    node.kill('SIGTERM')
    expect(await output).toMatchObject({ code: 0 })

    const before = readFileSync(admin, 'utf8')
    const keys = readFileSync(join(made, 'node-1.properties'), 'utf8')
    expect(await run(args)).toMatchObject({ code: 0 })
    expect(readFileSync(admin, 'utf8')).toBe(before)
    expect(readFileSync(join(made, 'node-1.properties'), 'utf8')).not.toBe(keys)
  })

  it('renews the certificates and leaves the settings that an operator has changed', async () => {
    const made = join(directory, 'renewed')
    const file = join(made, 'node-1.properties')
    const init = (...args: string[]) => run(['security', 'init', made, '--nodes', '1', ...args])
    const valuesOf = (path: string) =>
      new Map(parseProperties(readFileSync(path, 'utf8')).map((setting) => [setting.key, setting.value]))
    await init()
    const changed = readFileSync(file, 'utf8').replace(/^log.dirs=.*/m, 'log.dirs=/disks/1,/disks/2')
    writeFileSync(file, `${changed}log.retention.hours=8760\n`)
    const before = valuesOf(file)

    expect(await init()).toMatchObject({ code: 0, stderr: '' })
    const after = valuesOf(file)
    const differing = [...before].filter(([key, value]) => after.get(key) !== value).map(([key]) => key)
    expect([after.size, differing]).toEqual([before.size, ['ssl.keystore.certificate.chain', 'ssl.keystore.key']])

    expect((await init('--port', '19000')).stderr).toContain('node-1.properties')
    expect(valuesOf(file).get('listeners')).toContain(':19000')
    expect(valuesOf(`${file}.old`)).toEqual(after)
    await init('--port', '19001')
    expect(valuesOf(`${file}.old`)).toEqual(after)
    expect(valuesOf(`${file}.old.2`).get('listeners')).toContain(':19000')
  })

  it.each([
    ['on this machine', ['--port', '19000', '--nodes', '2']],
    ['on machines of their own', ['--hosts', 'kafka-1.example,kafka-2.example']],
    ['in containers', ['--containers', '--admin', 'root']],
  ])('renews the certificates of nodes %s without an option', async (_where, options) => {
    const made = mkdtempSync(join(directory, 'same-'))
    const read = (): string[] =>
      readdirSync(made)
        .filter((name) => name.endsWith('.properties'))
        .map((name) => readFileSync(join(made, name), 'utf8'))
    await run(['security', 'init', made, ...options])
    const before = read()
    expect(await run(['security', 'init', made])).toMatchObject({ code: 0, stderr: '' })
    const after = read()
    const withoutKeys = (text: string): string => text.replaceAll(/^ssl.keystore.(.*\\\n)*.*/gm, '')
    expect(after.map(withoutKeys)).toEqual(before.map(withoutKeys))
    // Only the administrator's file is unchanged, because it has no certificate to renew.
    expect(after.filter((text, at) => text === before[at])).toHaveLength(1)
  })

  it('creates the remaining nodes after an interrupted attempt', async () => {
    const made = mkdtempSync(join(directory, 'cut-'))
    const blocker = join(made, 'node-3.properties.tmp')
    mkdirSync(blocker)
    expect(await run(['security', 'init', made, '--nodes', '4'])).toMatchObject({ code: 1 })
    rmSync(blocker, { recursive: true })
    expect(await run(['security', 'init', made])).toMatchObject({ code: 0 })
    const files = readdirSync(made).filter((name) => name.startsWith('node-'))
    expect(files).toEqual([1, 2, 3, 4].map((id) => `node-${id}.properties`))
  })

  it('lets everybody trust a new CA, if the former one is lost', async () => {
    const made = mkdtempSync(join(directory, 'lost-'))
    const trusted = (name: string): readonly string[] =>
      parseProperties(readFileSync(join(made, name), 'utf8'))
        .find(({ key }) => key === 'ssl.truststore.certificates')
        ?.value.match(/-----BEGIN[^]+?-----END CERTIFICATE-----/g) ?? []
    const ca = (): string => readFileSync(join(made, 'authority.pem'), 'utf8').trim()
    await run(['security', 'init', made, '--nodes', '1'])
    const former = ca()
    for (const name of ['authority.pem', 'authority-key.pem']) rmSync(join(made, name))
    const refused = await run(['security', 'init', made])
    expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('add --new-ca')])
    expect(trusted('node-1.properties')).toEqual([former])
    for (const flags of [['--new-ca'], []]) {
      const { code, stderr } = await run(['security', 'init', made, ...flags])
      expect([code, stderr.includes('a new CA is generated')]).toEqual([0, flags.length > 0])
      for (const name of ['node-1.properties', 'admin.properties']) expect(trusted(name)).toEqual([former, ca()])
    }
  })

  it('says which lines to copy if the file of a node is on its machine', async () => {
    const made = mkdtempSync(join(directory, 'taken-'))
    await run(['security', 'init', made])
    rmSync(join(made, 'node-2.properties'))
    const { stderr } = await run(['security', 'init', made, '--nodes', '3'])
    expect(stderr).toMatch(/^node-2.properties was missing .*copy only ssl.keystore.key/)
  })

  it.each<[string, (path: string) => void]>([
    [
      "the administrator's password",
      (path) => edit(join(path, 'admin.properties'), /password="[^"]*"/, 'password="new"'),
    ],
    [
      'the controllers',
      (path) => edit(join(path, 'node-1.properties'), /^(controller.quorum.voters=.*)/m, '$1,4@n4:9093'),
    ],
    [
      'the trusted authorities',
      (path) =>
        edit(
          join(path, 'node-1.properties'),
          /^ssl.truststore.certificates=/m,
          String.raw`$&-----BEGIN CERTIFICATE-----\nb3RoZXI=\n-----END CERTIFICATE-----\n`,
        ),
    ],
    ['the place of admin.properties', (path) => rmSync(join(path, 'admin.properties'))],
    ['the place of the key', (path) => edit(join(path, 'node-1.properties'), /^ssl.keystore.key=(.*\\\n)*.*/m, '')],
  ])('renews the certificates and leaves the other settings after somebody changed %s', async (_what, change) => {
    const made = mkdtempSync(join(directory, 'changed-'))
    const file = join(made, 'node-1.properties')
    const init = () => run(['security', 'init', made, '--nodes', '1'])
    await init()
    edit(file, /^log.dirs=.*/m, 'log.dirs=/disks/1')
    change(made)
    const settings = (): string => readFileSync(file, 'utf8').replaceAll(/^ssl.keystore.(.*\\\n)*.*/gm, '')
    const before = settings()
    expect(await init()).toMatchObject({ code: 0 })
    expect(settings()).toBe(before)
    expect(readFileSync(join(made, 'admin.properties'), 'utf8')).toContain('password=')
  })
})
