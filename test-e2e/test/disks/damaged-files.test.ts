// Tests how nodes recover from damaged, truncated or missing files, and from a full disk.
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import type { Cluster, LogLine, ProcessNode } from '@millrace/chaos'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ClusterView, waitFor, withWire } from '../../src/harness/cluster/cluster-view.ts'
import { hasKafka, kafkaTool } from '../../src/harness/cluster/clients/kafka-tools.ts'
import { batchesOnDisk, flip, segmentFiles } from '../../src/harness/cluster/disk/log-files.ts'
import { badLines } from '../../src/harness/cluster/log-lines.ts'
import { prepareCluster, startCluster } from '../../src/harness/cluster/local-cluster.ts'
import { mountSmall, unmountSmall } from '../../src/harness/cluster/disk/mounted-disk.ts'

const TOPIC = 'damaged'
const RECORDS = 300
const STORAGE_ERROR = 56

describe('a node in a cluster of three', () => {
  let cluster: Cluster
  let view: ClusterView
  let victim: ProcessNode
  let end = 0

  beforeAll(async () => {
    // Create snapshots after few changes, so that there are some to damage.
    cluster = await startCluster(3, ['metadata.log.max.record.bytes.between.snapshots=2000'])
    view = new ClusterView(cluster)
    const controller = await view.controller()
    victim = cluster.nodes.find(({ id }) => id !== controller) as ProcessNode
    const others = cluster.nodes.map(({ id }) => id).filter((id) => id !== victim.id)
    await view.createTopic(TOPIC, [[...others, victim.id]], {
      'min.insync.replicas': '2',
      'index.interval.bytes': '1024',
    })
    for (let topic = 0; topic < 20; topic++) await view.createTopic(`filler-${topic}`, [others])
    const leader = await view.inSync(TOPIC, 3)
    await withWire(cluster.node(leader).port, async (wire) => {
      for (let at = 0; at < RECORDS; at++) await wire.produce(TOPIC, `record ${at} `.padEnd(500, '.'))
      end = (await wire.listOffset(TOPIC, -1)).offset
    })
  })

  afterAll(() => cluster?.close())

  /**
   * Stops the node, damages its files and restarts it. Returns the messages that the node logged from the restart until
   * it had fully recovered.
   */
  async function comeBack(
    damage: (data: string) => void,
    signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL',
  ): Promise<LogLine[]> {
    await victim.kill(signal)
    const before = victim.output().length
    damage(victim.data)
    await victim.start()
    await view.inSync(TOPIC, 3)
    await waitFor('three voters', 20_000, async () => {
      const { voters, observers } = await view.ask((wire) => wire.quorum())
      return voters.length === 3 && observers.every((id) => id !== victim.id) ? true : null
    })
    expect(
      await view.askNode(await view.inSync(TOPIC, 3), async (wire) => (await wire.produce(TOPIC, 'after')).error),
    ).toBe(0)
    return victim.lines(before)
  }

  async function expectWhole(): Promise<void> {
    const other = cluster.nodes.find(({ id }) => id !== victim.id) as ProcessNode
    const range = { from: 0, to: end }
    await waitFor('the same bytes', 10_000, () => {
      const [mine, theirs] = [victim, other].map(({ data }) => batchesOnDisk(data, TOPIC, range))
      return mine?.length === RECORDS && mine.join() === theirs?.join() ? true : null
    })
  }

  const log = (data: string): string => segmentFiles(data, TOPIC, 0, '.log')[0] as string
  const index = (data: string, ending: string): string => segmentFiles(data, TOPIC, 0, ending)[0] as string
  /** Returns the directory with the node's Raft data. The directory changes when the node rejoins the quorum. */
  const raft = (data: string): string => {
    const directory = join(data, '__cluster_metadata')
    const identity = JSON.parse(readFileSync(join(directory, 'quorum-identity.json'), 'utf8')) as { store?: string }
    return join(directory, identity.store ?? 'raft')
  }
  /** Returns the newest `log-N` directory in the node's Raft data. */
  const store = (data: string): string => {
    const newest = readdirSync(raft(data))
      .filter((name) => /^log-\d+$/.test(name))
      .toSorted()
      .at(-1) as string
    return join(raft(data), newest)
  }
  const inStore = (data: string, name: RegExp): string =>
    join(
      store(data),
      readdirSync(store(data))
        .filter((file) => name.test(file))
        .toSorted()
        .at(-1) as string,
    )

  it.each<[string, (data: string) => void]>([
    ['zeros at the end', (data) => appendFileSync(log(data), Buffer.alloc(5_000))],
    ['half a batch at the end', (data) => appendFileSync(log(data), readFileSync(log(data)).subarray(0, 100))],
    ['noise at the end', (data) => appendFileSync(log(data), Buffer.alloc(3_000, 0x5a))],
  ])('truncates %s of a log', async (_name, damage) => {
    // Wait until all records are in the segment file. Otherwise the node would rewrite them from its write-ahead
    // journal at startup, overwriting the damage.
    await expectWhole()
    const lines = await comeBack(damage)
    expect(lines.map(({ event }) => event)).toContainEqual(expect.stringContaining('torn tail truncated'))
    await expectWhole()
  })

  it('quarantines a log with a damaged byte in its middle, and copies it from the leader', async () => {
    // Also delete the leader epoch checkpoint, which forces a full scan of the log. After a clean shutdown, the node
    // would otherwise trust the log and miss the damage.
    const lines = await comeBack((data) => {
      flip(log(data), 20_000)
      rmSync(join(data, `${TOPIC}-0`, 'leader-epoch-checkpoint'), { force: true })
    }, 'SIGTERM')
    const events = lines.map(({ event }) => event)
    expect(events.some((event) => /quarantined/.test(event))).toBe(true)
    await expectWhole()
  })

  it.each<[string, (data: string) => void]>([
    ['removed', (data) => [rmSync(index(data, '.index')), rmSync(index(data, '.timeindex'))]],
    [
      'full of invalid data',
      (data) =>
        ['.index', '.timeindex'].forEach((ending) => writeFileSync(index(data, ending), Buffer.alloc(4_096, 0x77))),
    ],
    ['empty', (data) => ['.index', '.timeindex'].forEach((ending) => truncateSync(index(data, ending), 0))],
  ])('creates new indexes if they are %s', async (_name, damage) => {
    await comeBack(damage, 'SIGTERM')
    await expectWhole()
    await victim.kill('SIGTERM')
    const files = [index(victim.data, '.index'), index(victim.data, '.timeindex')]
    for (const file of files) expect(readFileSync(file).length).toBeGreaterThan(0)
    const checked = hasKafka ? await kafkaTool('dump-log', ['--files', files.join(','), '--index-sanity-check']) : null
    expect(checked?.out.match(/passed sanity check/g) ?? files).toHaveLength(2)
    await victim.start()
    await view.inSync(TOPIC, 3)
  })

  it.each<[string, (data: string) => void]>([
    ['quorum-state is missing', (data) => rmSync(join(raft(data), 'quorum-state'))],
    [
      'quorum-state has invalid data',
      (data) => writeFileSync(join(raft(data), 'quorum-state'), Buffer.alloc(8_192, 0x33)),
    ],
    ['CURRENT of the store is missing', (data) => rmSync(join(store(data), 'CURRENT'))],
    ['MANIFEST of the store is missing', (data) => rmSync(inStore(data, /^MANIFEST/))],
    ['a block of the store’s log is damaged', (data) => flip(inStore(data, /^\d+\.log$/), 20)],
    ['the store is missing', (data) => rmSync(raft(data), { recursive: true })],
  ])('joins again as a new voter if %s', async (_name, damage) => {
    const directory = (await view.ask((wire) => wire.quorum())).directories.get(victim.id)
    const lines = await comeBack(damage)
    expect(lines.map(({ event }) => event)).toContain(
      'the metadata log lost data: this node joins the controller quorum again as a new voter',
    )
    // Wait for two voter changes: the first removes the old voter, and the second adds its replacement.
    const voters = await waitFor('another voter in its place', 20_000, async () => {
      const { voters: now, directories } = await view.ask((wire) => wire.quorum())
      return [undefined, directory].includes(directories.get(victim.id)) ? null : now
    })
    expect(voters).toContain(victim.id)
    expect(voters).toHaveLength(3)
  })

  const snapshots = (data: string): string[] => {
    const directory = join(data, '__cluster_metadata')
    return readdirSync(directory)
      .filter((name) => name.endsWith('.mrsnap'))
      .toSorted()
      .map((name) => join(directory, name))
  }

  /** Makes enough changes for a new snapshot. */
  async function makeSnapshot(): Promise<void> {
    for (let change = 0; change < 40; change++)
      await view.setConfig(TOPIC, 'retention.ms', String(1_000_000_000 + change))
    await waitFor('a snapshot', 10_000, () => (snapshots(victim.data).length > 0 ? true : null))
  }

  it.each<[string, (path: string) => void]>([
    ['damaged', (path) => flip(path, -10)],
    ['incomplete', (path) => truncateSync(path, 20)],
    ['empty', (path) => truncateSync(path, 0)],
  ])('starts without a snapshot that is %s', async (_name, damage) => {
    await makeSnapshot()
    const lines = await comeBack((data) => damage(snapshots(data).at(-1) as string))
    expect(lines.map(({ event }) => event)).toContain(
      'a metadata snapshot is damaged: it is renamed to .damaged, and an older one is used',
    )
  })

  it('refuses to start with a snapshot of a later version', async () => {
    await makeSnapshot()
    await victim.kill('SIGTERM')
    const path = snapshots(victim.data).at(-1) as string
    const whole = readFileSync(path)
    const later = Buffer.from(whole)
    later.writeUInt16BE(2, 6)
    later.writeUInt32BE(crc32(later.subarray(0, 8)), 8)
    writeFileSync(path, later)
    const before = victim.output().length
    victim.launch()
    expect(await victim.ended()).not.toBe(0)
    expect(victim.output().slice(before).join('\n') + victim.errors()).toMatch(/version 2/)
    writeFileSync(path, whole)
    await victim.start()
    expect(await view.inSync(TOPIC, 3)).toBeGreaterThan(0)
  })

  it('all log lines are valid', () => {
    expect(badLines(cluster)).toEqual([])
  })
})

describe('a node whose disk is full', () => {
  let cluster: Cluster
  let refusal: string | null
  let ballast: string

  beforeAll(async () => {
    cluster = await prepareCluster(1)
    refusal = mountSmall(cluster.node(1).data, 200)
    if (refusal !== null)
      process.stdout.write(`cannot create a small file system (${refusal}): skipping the test with a full disk\n`)
    ballast = join(cluster.node(1).data, 'lost+found')
    if (refusal === null) await cluster.startAll()
  })

  afterAll(async () => {
    for (const node of cluster.nodes) await node.kill('SIGKILL')
    if (refusal === null) unmountSmall(cluster.node(1).data)
    await cluster.close()
  })

  it('refuses writes with KAFKA_STORAGE_ERROR, allows reads, and accepts writes again when there is space', async (context) => {
    context.skip(refusal !== null, refusal ?? '')
    const view = new ClusterView(cluster)
    const node = cluster.node(1)
    await view.createTopic(TOPIC, [[1]])
    await waitFor('the log', 5_000, async () =>
      (await view.askNode(1, (wire) => wire.produce(TOPIC, 'first'))).error === 0 ? true : null,
    )
    mkdirSync(ballast)
    writeFileSync(join(ballast, 'ballast'), Buffer.alloc(150_000_000))
    const fill = async (): Promise<number | null> => {
      const { error } = await view.askNode(1, (wire) => wire.produce(TOPIC, 'x'.repeat(100_000)))
      return error === 0 ? null : error
    }
    expect(await waitFor('a refusal', 90_000, fill, 0)).toBe(STORAGE_ERROR)
    expect((await view.askNode(1, (wire) => wire.fetch(TOPIC, 0))).values[0]).toBe('first')
    rmSync(ballast, { recursive: true })
    await waitFor('a write', 20_000, async () =>
      (await view.askNode(1, (wire) => wire.produce(TOPIC, 'again'))).error === 0 ? true : null,
    )
    expect(node.running).toBe(true)
    const events = node.lines().map(({ event }) => event)
    expect(events).toContainEqual(expect.stringContaining('new records are rejected'))
    expect(events).toContainEqual(expect.stringContaining('enough space is free again'))
    expect(existsSync(node.errorFile) ? node.errors() : '').toBe('')
  })

  it('starts and serves reads again and again, while another file takes all the space that it releases', async (context) => {
    context.skip(refusal !== null, refusal ?? '')
    const [view, node] = [new ClusterView(cluster), cluster.node(1)]
    const sizeOf = (name: string) => statSync(join(node.data, name), { throwIfNoEntry: false })?.size ?? 0
    const fill = () => expect(() => appendFileSync(join(ballast, 'ballast'), Buffer.alloc(200 << 20))).toThrow('ENOSPC')
    mkdirSync(ballast)
    for (let start = 0; start < 3; start++) {
      await waitFor('the reserve for startup', 20_000, () => sizeOf('reserved-startup-space') > 0 || null)
      fill()
      await waitFor('the release of the reserve', 20_000, () => sizeOf('reserved-space') === 0 || null)
      await node.kill('SIGKILL')
      fill()
      await node.start()
      await waitFor('the first record', 20_000, async () =>
        (await view.askNode(1, (wire) => wire.fetch(TOPIC, 0))).values[0] === 'first' ? true : null,
      )
    }
  })
})
