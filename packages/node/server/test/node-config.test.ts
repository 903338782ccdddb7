import { describe, expect, it } from 'vitest'
import { parseProperties, readNodeConfig } from '../src/index.ts'
import { readSettings } from '../src/node-config.ts'

const KAFKA_FILE = `
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:20092,2@127.0.0.1:20093,3@127.0.0.1:20094
listeners=PLAINTEXT://127.0.0.1:19092,CONTROLLER://127.0.0.1:20092
advertised.listeners=PLAINTEXT://127.0.0.1:19092
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
log.dirs=/tmp/n1/data
offsets.topic.replication.factor=3
num.partitions=1
`

const KAFKA_4_FILE = `
process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=/tmp/kraft-combined-logs
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
`

function problemsOf(text: string): string[] {
  return readNodeConfig(text, 'host').problems.map(({ line, message }) => `${line}: ${message}`)
}

describe('properties', () => {
  it('are read as Java reads them: separators, comments, continued lines and escapes', () => {
    const text = '# note\n! note\na=1\nb : two words  \nc three\\\n   four\nd\\=e=\\u0041\\t!\nempty=\n'
    expect(parseProperties(text)).toEqual([
      { key: 'a', value: '1', line: 3 },
      { key: 'b', value: 'two words', line: 4 },
      { key: 'c', value: 'threefour', line: 5 },
      { key: 'd=e', value: 'A\t!', line: 7 },
      { key: 'empty', value: '', line: 8 },
    ])
  })
})

describe('a node configuration', () => {
  it("is read from a Kafka operator's file", () => {
    const { config, problems } = readNodeConfig(KAFKA_FILE, 'host')
    expect(problems).toEqual([])
    expect(config).toMatchObject({
      nodeId: 1,
      broker: true,
      controller: true,
      peer: { bind: { host: '127.0.0.1', port: 20092 }, advertised: { host: '127.0.0.1', port: 20092 } },
      logDirs: ['/tmp/n1/data'],
      metadataDir: '/tmp/n1/data',
      flushMode: 'fsync',
    })
    expect(config?.listeners).toEqual([
      {
        name: 'PLAINTEXT',
        bind: { host: '127.0.0.1', port: 19092 },
        advertised: { host: '127.0.0.1', port: 19092 },
        securityProtocol: 'PLAINTEXT',
      },
    ])
    expect(config?.voters.map(({ id }) => id)).toEqual([1, 2, 3])
    expect(['node.id', 'broker.id'].map((name) => config?.properties.get(name))).toEqual(['1', '1'])
  })

  it('uses plain text for a controller listener without a protocol map, unless its name is another protocol', () => {
    const unmapped = KAFKA_FILE.replace(/^listener\.security.*$/m, '')
    expect(problemsOf(unmapped)).toEqual([])
    expect(problemsOf(unmapped.replaceAll('CONTROLLER', 'SSL')).join()).toContain('ssl.keystore.location is missing')
    expect(problemsOf(unmapped.replaceAll('PLAINTEXT', 'CLIENTS'))).toEqual([
      expect.stringContaining('listener CLIENTS has no security protocol'),
    ])
    expect(problemsOf(KAFKA_FILE.replace(',CONTROLLER:PLAINTEXT', ''))).toEqual([
      expect.stringContaining('listener CONTROLLER has no security protocol'),
    ])
  })

  it('accepts controller.quorum.bootstrap.servers with the address of this node, as in the file of Apache Kafka 4', () => {
    const named = (servers: string): string =>
      KAFKA_FILE.replace(/^controller\.quorum\.voters.*$/m, `controller.quorum.bootstrap.servers=${servers}`)
    const { config, problems } = readNodeConfig(named('localhost:20092'), 'host')
    expect(problems).toEqual([])
    expect(config?.voters).toEqual([{ id: 1, address: { host: 'localhost', port: 20092 } }])
    expect(config?.bootstrapControllers).toEqual([])
    expect(readNodeConfig(named('[::1]:20092'), 'host').config?.voters).toHaveLength(1)
    for (const servers of ['', 'other', ':20092', 'other:0'])
      expect([servers, problemsOf(named(servers))]).toEqual([
        servers,
        [expect.stringContaining('4: controller.quorum.bootstrap.servers: ')],
      ])
  })

  it('names no voters with the addresses of other controllers in controller.quorum.bootstrap.servers', () => {
    for (const servers of [['other:20092'], ['localhost:20093'], ['localhost:20092', '[::1]:20092']]) {
      const line = `controller.quorum.bootstrap.servers=${servers.join()}`
      const { config, problems } = readNodeConfig(KAFKA_FILE.replace(/^controller\.quorum\.voters.*$/m, line), 'host')
      expect(problems).toEqual([])
      expect(config?.voters).toEqual([])
      expect(config?.bootstrapControllers).toHaveLength(servers.length)
    }
  })

  it('is read from the default file of Apache Kafka 4', () => {
    const { config, problems, withoutEffect } = readNodeConfig(KAFKA_4_FILE, 'host')
    expect(problems).toEqual([])
    expect(config).toMatchObject({ nodeId: 1, logDirs: ['/tmp/kraft-combined-logs'], voters: [{ id: 1 }] })
    expect(withoutEffect).toContain('num.network.threads')
  })

  it('lists the keys that have no effect', () => {
    expect(readNodeConfig(`${KAFKA_FILE}\nnum.io.threads=8\nssl.keystore.location=/x\n`, 'host').withoutEffect).toEqual(
      expect.arrayContaining(['num.io.threads', 'ssl.keystore.location']),
    )
  })

  const SASL_SSL = `listener.security.protocol.map=PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT
listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093
ssl.keystore.type=PEM
ssl.keystore.location=/x
sasl.enabled.mechanisms=SCRAM-SHA-512
`

  it.each([
    ['controlled.shutdown.enable=false'],
    ['replica.high.watermark.checkpoint.interval.ms=1000'],
    ['log.flush.interval.ms=1000'],
    ['log.initial.task.delay.ms=1000'],
    ['controller.quorum.bootstrap.servers=other:9093'],
    ['listener.name.plaintext.socket.request.max.bytes=2000'],
    ['listener.name.plaintext.connections.max.idle.ms=1000'],
    ['listener.name.other.max.connections=7'],
    ['connections.max.reauth.ms=1000'],
    ['ssl.client.auth=required', SASL_SSL],
    ['ssl.truststore.location=/y', SASL_SSL],
    ['ssl.keystore.certificate.chain=PEM', SASL_SSL],
    ['sasl.oauthbearer.expected.issuer=x', SASL_SSL],
    ['listener.name.controller.ssl.keystore.location=/y', SASL_SSL],
    ['listener.name.plaintext.plain.sasl.jaas.config=x', SASL_SSL],
  ])('names %s, which has no effect', (line, more = '') => {
    const { problems, withoutEffect } = readNodeConfig(`${KAFKA_FILE}\n${more}${line}\n`, 'host')
    expect([problems, withoutEffect]).toEqual([[], [line.split('=')[0]]])
  })

  it.each([
    ['log.flush.interval.ms=1000', 'flush.mode=pagecache\n'],
    ['listener.name.plaintext.connections.max.reauth.ms=1000', SASL_SSL],
    ['listener.name.plaintext.scram-sha-512.connections.max.reauth.ms=1000', SASL_SSL],
    [
      'listener.name.plaintext.ssl.client.auth=required',
      `${SASL_SSL}ssl.truststore.type=PEM\nssl.truststore.location=/y\n`,
    ],
  ])('does not list %s where it has an effect', (line, more) => {
    const { problems, withoutEffect } = readNodeConfig(`${KAFKA_FILE}\n${more}${line}\n`, 'host')
    expect([problems, withoutEffect]).toEqual([[], []])
  })

  it('reports all unknown keys and invalid values at once, with their lines', () => {
    const text = KAFKA_FILE.replace('node.id=1', 'node.id=one').replace(
      'num.partitions=1',
      'num.partitons=1\nsocket.request.max.bytes=-5',
    )
    const problems = problemsOf(text)
    expect(problems).toHaveLength(3)
    expect(problems[0]).toMatch(/^3: node\.id=one: /)
    expect(problems[1]).toBe('12: unknown key "num.partitons": did you mean "num.partitions"?')
    expect(problems[2]).toMatch(/^13: socket\.request\.max\.bytes=-5: /)
  })

  it.each([
    ['log.retention.ms=0', '13: log.retention.ms=0: must be at least 1, or -1 for no limit'],
    ['log.roll.ms=0', '13: log.roll.ms=0: must be an integer of at least 1'],
    ['broker.id=2', '13: broker.id=2: must be the same as node.id=1; broker.id can be left out'],
    [
      'connections.max.idle.ms=50',
      '13: connection.failed.authentication.delay.ms (100) must be less than connections.max.idle.ms (50)',
    ],
  ])('refuses %s with its line, as Kafka does', (line, problem) => {
    expect(problemsOf(`${KAFKA_FILE}${line}`)).toEqual([problem])
  })

  it('ignores duplicates in lists, as Kafka does', () => {
    const text = KAFKA_FILE.replace(/^(advertised\.listeners|controller\.quorum\.voters)=(.*)$/gm, '$1=$2,$2')
    expect(problemsOf(text)).toEqual([])
    expect(readNodeConfig(text, 'host').config?.voters.map(({ id }) => id)).toEqual([1, 2, 3])
  })

  it('ignores duplicate directories in log.dirs', () => {
    const { config } = readNodeConfig(`${KAFKA_FILE}log.dirs=/a,/b, /a`, 'host')
    expect(config?.logDirs).toEqual(['/a', '/b'])
  })

  it('recognizes a directory despite extra slashes', () => {
    const lines = 'log.dirs=/a/,/b//c,/a,/\nmetadata.log.dir=/b/c/'
    const { config } = readNodeConfig(`${KAFKA_FILE}${lines}`, 'host')
    expect([config?.logDirs, config?.metadataDir]).toEqual([['/a', '/b/c', '/'], '/b/c'])
  })

  it('reports missing settings', () => {
    const problems = problemsOf('')
    expect(problems.some((problem) => problem.includes('node.id is missing'))).toBe(true)
    expect(problems.some((problem) => problem.includes('process.roles is missing'))).toBe(true)
    expect(problems.some((problem) => problem.includes('controller.quorum.voters is missing'))).toBe(true)
  })

  it('refuses a listener that would advertise 0.0.0.0', () => {
    const text = KAFKA_FILE.replace(
      'listeners=PLAINTEXT://127.0.0.1:19092',
      'listeners=PLAINTEXT://0.0.0.0:19092',
    ).replace('advertised.listeners=PLAINTEXT://127.0.0.1:19092', '')
    expect(problemsOf(text).join()).toContain('set a reachable host in advertised.listeners')
  })

  it('advertises the host name of the machine for a listener without a host', () => {
    const text = KAFKA_FILE.replace('listeners=PLAINTEXT://127.0.0.1:19092', 'listeners=PLAINTEXT://:19092').replace(
      'advertised.listeners=PLAINTEXT://127.0.0.1:19092',
      '',
    )
    expect(readNodeConfig(text, 'box.example').config?.listeners[0]).toMatchObject({
      bind: { host: '0.0.0.0', port: 19092 },
      advertised: { host: 'box.example', port: 19092 },
    })
  })

  it('uses the listener in peer.listener.name only for other nodes', () => {
    const text = KAFKA_FILE.replace(
      'listeners=PLAINTEXT://127.0.0.1:19092,',
      'peer.listener.name=PEER\nlisteners=PLAINTEXT://127.0.0.1:19092,PEER://127.0.0.1:7000,',
    ).replace('map=PLAINTEXT', 'map=PEER:PLAINTEXT,PLAINTEXT')
    const { config, problems } = readNodeConfig(text, 'host')
    expect(problems).toEqual([])
    expect(config?.peer.bind.port).toBe(7000)
    expect(config?.listeners.map(({ name }) => name)).toEqual(['PLAINTEXT'])
    expect(problemsOf(text.replace('name=PEER', 'name=NOBODY')).join()).toContain(
      'there is no such listener in listeners',
    )
  })

  it('has a default port for other nodes on a node that is only a broker', () => {
    const text = KAFKA_FILE.replace('broker,controller', 'broker')
      .replace(',CONTROLLER://127.0.0.1:20092', '')
      .replace('node.id=1', 'node.id=7')
    const { config, problems } = readNodeConfig(text, 'host')
    expect(problems).toEqual([])
    expect(config).toMatchObject({ controller: false, peer: { bind: { host: '127.0.0.1', port: 29092 } } })
  })

  it('refuses a role that does not exist', () => {
    expect(problemsOf(KAFKA_FILE.replace('broker,controller', 'broker,zookeeper')).join()).toContain('process.roles')
  })

  it('refuses an unknown security protocol', () => {
    expect(problemsOf(KAFKA_FILE.replace('PLAINTEXT:PLAINTEXT', 'PLAINTEXT:TLS')).join()).toContain(
      'listener PLAINTEXT has the unknown security protocol TLS',
    )
  })

  it.each([
    ['ssl.client.auth=required', 'otherwise it has no effect'],
    ['listener.name.plaintext.ssl.client.auth=required', 'otherwise it has no effect'],
    ['sasl.enabled.mechanisms=PLAIN', 'otherwise it has no effect'],
    [
      'listener.name.plaintext.scram-sha-256.sasl.jaas.config=x required password="hush";',
      'otherwise it has no effect',
    ],
    ['peer.principals=User:node', 'any client could act as a node'],
    ['sasl.server.callback.handler.class=com.example.Handler', 'it would not verify any credentials'],
    ['create.topic.policy.class.name=com.example.Policy', 'nothing would be checked'],
  ])('is refused with %s, because the node would be less secure than configured', (line, reason) => {
    const [problem = '', ...others] = problemsOf(`${KAFKA_FILE}${line}`)
    expect(problem).toContain(`13: ${line.slice(0, line.indexOf('='))}: `)
    expect(problem).toContain(reason)
    expect(problem).not.toContain('hush')
    expect(others).toEqual([])
  })

  it('rejects per-address overrides without a count', () => {
    const [problem] = problemsOf(`${KAFKA_FILE}max.connections.per.ip.overrides=10.0.0.1:5,10.0.0.2`)
    expect(problem).toContain('must be a list such as')
  })

  it.each(['authorizer.class.name=', 'allow.everyone.if.no.acl.found=true', 'ssl.client.auth=none', 'super.users='])(
    'accepts %s, which restricts nobody',
    (line) => {
      expect(readNodeConfig(`${KAFKA_FILE}${line}`, 'host').problems).toEqual([])
    },
  )

  it.each([
    ['authorizer.class.name=com.example.OwnAuthorizer', 'must be one of'],
    ['super.users=User:admin', 'requires authorizer.class.name'],
    ['allow.everyone.if.no.acl.found=false', 'requires authorizer.class.name'],
  ])('is refused with only %s, because everybody could do everything', (line, reason) => {
    expect(problemsOf(`${KAFKA_FILE}${line}`).join()).toContain(reason)
  })

  it('has access control with an authorizer and a super user, and not without one of them', () => {
    const authorizer = 'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer'
    const file = `${KAFKA_FILE}${authorizer}\nsuper.users=User:CN=admin,O=x;User:backup\n`
    expect(problemsOf(file)).toEqual([])
    expect(problemsOf(file.replace(/super.users.*/, ''))).toEqual([expect.stringContaining('requires super.users')])
    expect(problemsOf(file.replace(authorizer, ''))).toEqual([
      expect.stringContaining('requires authorizer.class.name'),
    ])
    expect(problemsOf(file.replace('User:backup', 'backup'))).toEqual([expect.stringContaining('separated by')])
  })

  it('asks for TLS between nodes also on a node that is only a broker', () => {
    const text = KAFKA_FILE.replace('broker,controller', 'broker')
      .replace(',CONTROLLER://127.0.0.1:20092', '')
      .replace('node.id=1', 'node.id=7')
    expect(problemsOf(text.replace('CONTROLLER:PLAINTEXT', 'CONTROLLER:SSL')).join()).toContain(
      'peer.principals is missing',
    )
    expect(problemsOf(text.replace('CONTROLLER:PLAINTEXT', 'CONTROLLER:SASL_SSL'))).toEqual([
      expect.stringContaining('write CONTROLLER:SSL in listener.security.protocol.map'),
    ])
  })

  it('refuses plain text between nodes if brokers would use another protocol in Kafka, except on the loopback address', () => {
    const wish = 'security.inter.broker.protocol=SSL'
    const text = KAFKA_FILE.replace(/^inter\.broker.*$/m, wish)
    expect(problemsOf(text)).toEqual([])
    expect(problemsOf(text.replace('CONTROLLER://127.0.0.1', 'CONTROLLER://'))).toEqual([
      expect.stringContaining(`security.inter.broker.protocol asks for SSL: write CONTROLLER:SSL`),
    ])
    const unnamed = text.replace(/^controller\.listener\.names.*$/m, '').replace('broker,controller', 'broker')
    expect(problemsOf(unnamed.replaceAll('://127.0.0.1', '://')).join()).toContain(
      'controller.listener.names is missing',
    )
  })

  it('rejects config provider references in secrets, which would be taken literally', () => {
    const text = KAFKA_FILE.replace('PLAINTEXT:PLAINTEXT', 'PLAINTEXT:SASL_PLAINTEXT')
    const users = 'listener.name.plaintext.plain.sasl.jaas.config=${file:/etc/secrets:users}'
    expect(problemsOf(`${text}sasl.enabled.mechanisms=PLAIN\n${users}`).join()).toContain(
      'set the value in an environment variable',
    )
  })

  it.each([
    ['http://login.example/keys', 1],
    ['https://login.example/keys', 0],
    ['http://127.0.0.1:8080/keys', 0],
    ['http://[::1]:8080/keys', 0],
  ])('refuses to fetch token keys unencrypted, unless that is allowed: %s', (url, count) => {
    const lines = `${SASL_SSL.replace('SCRAM-SHA-512', 'OAUTHBEARER')}sasl.oauthbearer.expected.issuer=x
sasl.oauthbearer.expected.audience=x\nlistener.name.plaintext.sasl.oauthbearer.jwks.endpoint.url=${url}`
    expect(problemsOf(`${KAFKA_FILE}\n${lines}`)).toHaveLength(count)
    expect(problemsOf(`${KAFKA_FILE}\n${lines}\nsasl.oauthbearer.jwks.endpoint.allow.http=true`)).toEqual([])
  })

  it.each([
    ['SASL_SSL', 'console.listener=:8080', true],
    ['SASL_PLAINTEXT', 'console.listener=:8080', false],
    ['SASL_PLAINTEXT', 'console.listener=127.0.0.1:8080', true],
    ['SASL_PLAINTEXT', 'console.listener=:8080\nconsole.allow.http=true', true],
  ])('starts no console that would receive passwords unencrypted: %s, %j', (protocol, lines, isStarted) => {
    const { config, warnings } = readNodeConfig(
      `${KAFKA_FILE}\n${SASL_SSL.replaceAll('SASL_SSL', protocol)}${lines}`,
      'host',
    )
    expect([config?.console !== null, warnings.length]).toEqual([isStarted, isStarted ? 0 : 1])
  })

  it('accepts a controller that is missing in controller.quorum.voters, because it can be added to a running cluster', () => {
    const { config, problems } = readNodeConfig(KAFKA_FILE.replace('node.id=1', 'node.id=9'), 'host')
    expect(problems).toEqual([])
    expect(config?.voters.map(({ id }) => id)).toEqual([1, 2, 3])
  })
})

describe.each([
  ['schema.registry.listener', 'registry'],
  ['console.listener', 'console'],
] as const)('%s', (key, service) => {
  const read = (...lines: readonly string[]) => readNodeConfig([KAFKA_FILE, ...lines].join('\n'), 'host')

  it('is off by default, and is an address of a broker', () => {
    expect(read().config?.[service]).toBeNull()
    expect(read(`${key}=`).config?.[service]).toBeNull()
    expect(read(`${key}=:8081`).config?.[service]).toEqual({ host: '0.0.0.0', port: 8081 })
    expect(problemsOf(`${KAFKA_FILE}${key}=8081`)).toEqual([`13: ${key}=8081: not host:port`])
  })

  it('causes a warning on a controller-only node, where it has no effect', () => {
    const { config, warnings } = read(`${key}=:8081`, 'process.roles=controller')
    expect(config?.[service]).toBeNull()
    expect(warnings).toEqual([expect.stringContaining(`${key} has no effect`)])
  })
})

describe('http.listener', () => {
  const httpOf = (value: string, more = ''): unknown =>
    readNodeConfig(`${KAFKA_FILE}\nhttp.listener=${value}\n${more}`, 'host').config?.http

  it('is off by default', () => {
    expect(readNodeConfig(KAFKA_FILE, 'host').config?.http).toBeNull()
    expect(httpOf('')).toBeNull()
  })

  it.each([
    ['10.1.1.1:8080', '10.1.1.1', '10.1.1.1'],
    ['[::1]:8080', '::1', '::1'],
    [':8080', '0.0.0.0', 'node7'],
    ['[::]:8080', '::', 'node7'],
  ])('%s is bound to %s and advertised as %s', (value, bound, advertised) => {
    expect(httpOf(value, 'advertised.listeners=PLAINTEXT://node7:9092')).toEqual({
      bind: { host: bound, port: 8080 },
      advertised: { host: advertised, port: 8080 },
    })
  })

  it('is advertised with the host of the controller listener on a node that is only a controller', () => {
    const roles = 'process.roles=controller\nadvertised.listeners=CONTROLLER://node7:9093'
    expect(httpOf(':8080', roles)).toMatchObject({ advertised: { host: 'node7', port: 8080 } })
  })

  it.each(['8080', 'host', 'http://host:8080', 'host:99999'])('%s is refused with its line', (value) => {
    expect(problemsOf(`${KAFKA_FILE}http.listener=${value}`)).toEqual([`13: http.listener=${value}: not host:port`])
  })
})

it('keeps the limits for the connections of one listener, and checks them', () => {
  const key = 'listener.name.plaintext.max.connections'
  const { config, withoutEffect } = readNodeConfig(`${KAFKA_FILE}${key}=7`, 'host')
  expect([config?.properties.get(key), withoutEffect]).toEqual(['7', []])
  expect(problemsOf(`${KAFKA_FILE}${key}=many`).join()).toContain('must be an integer')
})

describe('log directories', () => {
  const read = (lines: string) => readSettings(parseProperties(KAFKA_FILE.replace(/log.dirs=.*/, lines)), 'host')

  it('come from the last log.dir, unless log.dirs is set', () => {
    expect(read('log.dir=/a\nlog.dir=/b').config?.logDirs).toEqual(['/b'])
    expect(read('log.dir=/a\nlog.dirs=/b\nlog.dir=/c').config?.logDirs).toEqual(['/b'])
  })

  it('cause a warning if an unknown one is cordoned', () => {
    expect(read('log.dirs=/a\ncordoned.log.dirs=/a/,/b').warnings).toEqual([expect.stringContaining('names /b')])
  })
})
