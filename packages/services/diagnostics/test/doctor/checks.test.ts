import { ErrorCode } from '@millrace/base'
import { type Admin, type BrokerDescription, type ConfigEntry, KafkaError, type LogDir } from '@millrace/client'
import { describe, expect, it } from 'vitest'
import { explainUnreachable } from '../../src/doctor/addresses.ts'
import { checkClocks, clockDifferences } from '../../src/doctor/clocks.ts'
import { checkDisks, checkPartitions, checkSettings } from '../../src/doctor/cluster.ts'
import { checkControllers, diagnoseQuorum } from '../../src/doctor/controllers.ts'

const broker = (id: number, host: string, port = 9092): BrokerDescription => ({
  id,
  host,
  port,
  rack: null,
  fenced: false,
})

const adminWith = (topics: readonly object[]): Admin =>
  ({
    listTopics: async () => topics,
    configs: { describe: async () => [] },
    features: { apiVersions: async () => [] },
  }) as unknown as Admin

describe('the checks of a cluster', () => {
  it('say which address it cannot reach, and which node has none', () => {
    const silent = { aheadMs: null }
    const found = checkClocks([
      { node: 1, url: 'http://10.0.0.1:8080', ...silent },
      { node: 2, url: null, ...silent },
    ])
    expect(found.map(({ message, fix }) => `${message} ${fix}`)).toEqual([
      expect.stringContaining('cannot reach http://10.0.0.1:8080'),
      expect.stringContaining('Set http.listener on broker 2'),
    ])
  })

  it('explain the addresses of containers', () => {
    expect(explainUnreachable(broker(1, 'n1'), 'ENOTFOUND', 'localhost:9092')).toMatchObject({
      message: expect.stringContaining('cannot resolve the host name "n1"') as string,
      fix: expect.stringContaining('such as localhost:9092') as string,
    })
    expect(explainUnreachable(broker(1, '::1'), 'ECONNREFUSED', '[::1]:9092')).toMatchObject({
      message: 'Broker 1 advertises [::1]:9092, but the connection fails (ECONNREFUSED).',
      fix: expect.stringContaining('Check that port 9092 is published') as string,
    })
    expect(explainUnreachable(broker(1, 'localhost'), 'ECONNREFUSED', 'kafka.example:9092').message).toContain(
      '"localhost" is the client\'s own machine',
    )
  })

  it('report voters that do not answer, and how many more may fail', () => {
    const judge = (voters: number[], silent: number[]) =>
      diagnoseQuorum({ activeId: 1, voters, silent }).map(({ severity, message }) => `${severity}: ${message}`)
    expect(judge([1], [])).toEqual(['ok: Controller 1 is active. It is the only voter: none may fail.'])
    expect(judge([1, 2, 3], [])).toEqual(['ok: Controller 1 is active. All 3 voters respond: 1 may fail.'])
    expect(judge([1, 2, 3, 4, 5], [4])).toEqual([
      'problem: Controller 4 is a voter, but does not respond. Of the 5 voters 1 more may fail.',
    ])
    expect(judge([1, 2, 3, 4], [4])).toEqual([
      'problem: Controller 4 is a voter, but does not respond. Of the 4 voters none may fail.',
      'warning: 4 voters tolerate no more failures than 3.',
    ])
  })

  it('advise no removal of a controller while its replacement joins', () => {
    const fixes = (voters: number[], silent: number[], observers: number[]) =>
      diagnoseQuorum({ activeId: 1, voters, silent }, observers).map(({ fix }) => fix?.match(/millrace .*/)?.[0])
    expect(fixes([1, 2, 3], [3], [3])).toEqual([undefined])
    expect(fixes([1, 2], [], [3])).toEqual(['millrace quorum add-controller 3'])
    expect(fixes([1, 2, 3, 4], [3], [])).toEqual(['millrace quorum remove-controller 3', undefined])
  })

  it('report partitions without a leader and with replicas out of sync', async () => {
    const partition = { partition: 0, leader: 1, replicas: [1, 2], isr: [1] }
    const topics = [
      { name: 's', partitions: [partition] },
      { name: 't', partitions: [partition, { ...partition, partition: 1, leader: -1, isr: [] }] },
    ]
    const found = await checkPartitions(adminWith(topics), [broker(1, 'a'), { ...broker(2, 'b'), fenced: true }])
    expect(found.map(({ severity }) => severity)).toEqual(['problem', 'problem', 'warning'])
    expect(found.map(({ message }) => message).join()).toMatch(
      /^Broker 2.*Partition 1 of topic t has no leader.*topic s is not in sync/,
    )
  })

  it('report topics with one replica where there could be more', async () => {
    const partition = { partition: 0, leader: 1, leaderEpoch: 1, isr: [1], offlineReplicas: [] }
    const topic = (name: string, ...replicas: number[]) => ({
      name,
      partitions: [{ ...partition, replicas, isr: replicas }],
    })
    const topics = [topic('b', 1, 2), ...['a', 'c', 'd', 'e'].map((name) => topic(name, 1))]
    const found = (brokers: number) =>
      checkPartitions(
        adminWith(topics),
        [1, 2, 3].slice(0, brokers).map((id) => broker(id, 'b')),
      )
    expect(await found(1)).toMatchObject([{ severity: 'ok' }])
    expect(await found(3)).toMatchObject([
      { severity: 'ok' },
      {
        severity: 'warning',
        message: expect.stringMatching(/^4 topics have only one replica.*: a, c, d, e\.$/) as string,
        fix: 'Add replicas: millrace topic alter a --replication-factor 3',
      },
    ])
  })

  it('report a disk that does not answer', () => {
    const directory = {
      broker: 1,
      path: '/d',
      replicas: [],
      error: { code: ErrorCode.REQUEST_TIMED_OUT },
    } as unknown as LogDir
    expect(checkDisks([directory])).toMatchObject([
      { severity: 'problem', message: 'The disk of log directory /d of broker 1 does not respond.' },
    ])
  })

  it('report a disk that is almost full', () => {
    const directory = { broker: 1, path: '/d', replicas: [], error: null, totalBytes: 100 } as unknown as LogDir
    expect(checkDisks([{ ...directory, usableBytes: 7 }])).toMatchObject([{ severity: 'warning' }])
    expect(checkDisks([{ ...directory, usableBytes: 50 }])).toMatchObject([{ severity: 'ok' }])
    const reports = { settings: new Map([[1, [{ name: 'log.dir.min.free.bytes', value: '60' } as ConfigEntry]]]) }
    expect(checkDisks([{ ...directory, usableBytes: 50 }], reports)).toMatchObject([{ severity: 'problem' }])
  })

  it('report a topic whose uploads are behind', () => {
    const replicas = [{ topic: 't', partition: 0, remote: { pendingBytes: 2e9, pendingMs: 3_600_000 } }]
    const directory = { broker: 1, error: null, totalBytes: 100, usableBytes: 50, replicas } as unknown as LogDir
    expect(checkDisks([directory])).toMatchObject([
      { severity: 'warning', message: expect.stringContaining('Topic t has 2 GB') },
    ])
  })

  it('report settings that differ, except those of each node', () => {
    const entries = (id: string, partitions: string) =>
      [
        { name: 'node.id', value: id },
        { name: 'controller.quorum.voters', value: id === '3' ? '' : '1@a:9093,2@b:9093' },
        { name: 'num.partitions', value: partitions },
      ] as unknown as readonly ConfigEntry[]
    const configs = new Map([1, 2, 3].map((id) => [id, entries(String(id), id === 3 ? '6' : '3')]))
    expect(checkSettings(configs).map(({ message }) => message)).toEqual([
      'num.partitions differs between brokers: 3 on 1, 2; 6 on 3.',
    ])
  })

  it.each([
    'console.listener',
    'schema.registry.listener',
    'advertised.listeners',
    'advertised.host.name',
    'port',
    'metadata.log.dir',
    'ssl.keystore.location',
    'listener.name.clients.ssl.keystore.location',
    'ssl.keystore.type',
    'listener.name.clients.ssl.truststore.type',
    'leader.replication.throttled.rate',
  ])('let %s differ between brokers', (name) => {
    const configs = new Map(['', 'a'].map((value, id) => [id, [{ name, value }] as unknown as readonly ConfigEntry[]]))
    expect(checkSettings(configs)).toMatchObject([{ severity: 'ok' }])
  })

  it('expect neither voters nor HTTP endpoints from Kafka with ZooKeeper', async () => {
    const unsupported = () => Promise.reject(new KafkaError(ErrorCode.UNSUPPORTED_VERSION, 'DescribeQuorum'))
    const admin = { quorum: { describe: unsupported } } as unknown as Admin
    expect(await checkControllers(admin)).toMatchObject([{ severity: 'ok' }])
    const reports = [1, 2, 3].map((node) => ({ node, url: null, aheadMs: null }))
    expect(checkClocks(reports)).toMatchObject([{ severity: 'ok' }])
  })

  it('skip the clock check for a single broker, whose HTTP port may not be published', () => {
    expect(checkClocks([{ node: 1, url: 'http://a:1', aheadMs: null }])).toMatchObject([{ severity: 'ok' }])
  })

  it('report clocks that are more than two seconds apart', () => {
    expect(
      clockDifferences([
        { node: 1, ahead: 900 },
        { node: 2, ahead: -900 },
      ]),
    ).toEqual([])
    const [found] = clockDifferences([
      { node: 1, ahead: 0 },
      { node: 2, ahead: 9_000 },
    ])
    expect(found?.message).toContain('broker 2 is 9 s ahead of that of broker 1')
  })
})
