import { type Disk, type File, fromCallback, IoError } from '@millrace/base'
import { MemoryDisk, MemoryLogger, MemoryRaftStores, memoryWorld, SystemClock } from '@millrace/runtime'
import { describe, expect, it } from 'vitest'
import { writeClusterId } from '../src/directories.ts'
import { type Node, openDirectories, readNodeConfig, startNode } from '../src/index.ts'
import { readMeta } from '../src/meta-properties.ts'
import type { NodeConfig } from '../src/node-config.ts'

const SETTINGS = [
  'process.roles=broker,controller',
  'node.id=1',
  'listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://node:1',
  'advertised.listeners=PLAINTEXT://127.0.0.1:1',
  'controller.listener.names=CONTROLLER',
]

/** A machine with one node, which can be started with different settings. */
class Machine {
  readonly disk = new MemoryDisk({ clock: new SystemClock() })
  readonly raftStore = new MemoryRaftStores()
  readonly log = new MemoryLogger()
  private starts = 0
  /** A directory whose files cannot be opened. */
  failing: string | null = null
  /** Called when the node stops itself. */
  fatal: (cause: unknown) => void = () => {}

  start(...settings: readonly string[]): Promise<Node> {
    const text = [...SETTINGS, 'controller.quorum.voters=1@node:1', ...settings].join('\n')
    const { config } = readNodeConfig(text, 'localhost')
    const { raftStore, log } = this
    const open: Disk['open'] = (path, how, done) => {
      if (this.failing === null || !path.startsWith(this.failing)) return this.disk.open(path, how, done)
      setImmediate(() => done(new IoError('EIO', path, 'the open failed'), null as unknown as File))
    }
    const disk = Object.assign(Object.create(this.disk) as Disk, { open })
    const world = memoryWorld({ name: 'node', seed: `${this.starts++}`, disk, raftStore, log })
    const fatal = (_code: string, cause: unknown): never => this.fatal(cause) as never
    return startNode({ ...world, fatal }, config as NodeConfig)
  }

  /** Starts the node, waits until it serves, and stops it. Returns its cluster ID. */
  async run(...settings: readonly string[]): Promise<string> {
    const node = await this.start(...settings)
    await node.ready
    await node.stop()
    const ids = node.config.logDirs.map(async (path) => (await readMeta(this.disk, path, 1))?.clusterId)
    return [...new Set(await Promise.all(ids))].join(' ')
  }
}

describe('a node that belongs to a cluster', () => {
  it.each([
    ['another folder becomes the first one', ['log.dirs=/new,/old']],
    ['metadata.log.dir is set', ['log.dirs=/old', 'metadata.log.dir=/new']],
  ])('keeps using its metadata log in the old directory when %s', async (_what, changed) => {
    const machine = new Machine()
    const clusterId = await machine.run('log.dirs=/old')
    expect(clusterId).toHaveLength(22)
    expect(await machine.run(...changed)).toBe(clusterId)
    expect(machine.log.lines.map(({ event }) => event)).toContainEqual(
      expect.stringContaining('the metadata log is in /old and stays there'),
    )
    // Start once more, now that both directories have the cluster ID.
    expect(await machine.run(...changed)).toBe(clusterId)
  })

  it('does not start while the directory of its metadata log is missing in the settings', async () => {
    const machine = new Machine()
    const clusterId = await machine.run('log.dirs=/data', 'metadata.log.dir=/meta')
    for (const settings of [['log.dirs=/data'], ['log.dirs=/data', 'metadata.log.dir=/other'], ['log.dirs=/data']])
      await expect(machine.start(...settings)).rejects.toMatchObject({
        code: 'DIRECTORY_FOREIGN',
        message: expect.stringContaining('The metadata log of this node is in /meta'),
        fix: expect.stringContaining('metadata.log.dir=/meta'),
      })
    expect(await machine.run('log.dirs=/data', 'metadata.log.dir=/meta')).toBe(clusterId)
  })
})

describe('a node without a cluster', () => {
  /** Starts the node, and resolves with the fatal error that stops it. */
  const stopOf = async (machine: Machine, ...settings: readonly string[]): Promise<unknown> => {
    const cause = new Promise((resolve) => (machine.fatal = resolve))
    const node = await machine.start(...settings)
    const stop = await cause
    await node.stop()
    return stop
  }

  it('does not create a cluster while a directory is unreadable and may belong to one', async () => {
    const machine = new Machine()
    machine.failing = '/b'
    expect(await stopOf(machine, 'log.dirs=/a,/b')).toMatchObject({
      message: expect.stringContaining('cannot read the directory /b, which may belong to one'),
      fix: expect.stringContaining('take the directory out of log.dirs'),
    })
    machine.failing = null
    expect(await machine.run('log.dirs=/a,/b')).toHaveLength(22)
  })

  it('does not create a cluster if a directory has cluster data', async () => {
    const machine = new Machine()
    await openDirectories(memoryWorld({ name: 'node', disk: machine.disk }), ['/a'], 1)
    await fromCallback<void>((done) => machine.disk.mkdir('/a/orders-0', done))
    expect(await stopOf(machine, 'log.dirs=/b,/a')).toMatchObject({
      message: expect.stringContaining('the directory /a has the data of one (orders-0)'),
    })
  })
})

it('a directory never gets the id of another cluster', async () => {
  const { disk, log } = new Machine()
  const world = memoryWorld({ name: 'node', disk, log })
  const [first, second] = ['AAAAAAAAAAAAAAAAAAAAAQ', 'AAAAAAAAAAAAAAAAAAAAAg']
  await openDirectories(world, ['/data'], 1)
  const write = (clusterId: string) => writeClusterId(world, { path: '/data', nodeId: 1, clusterId }, () => true)
  await write(first)
  await write(first)
  await expect(write(second)).rejects.toThrow(`The directory /data belongs to cluster ${first}`)
  expect(await openDirectories(world, ['/data'], 1)).toMatchObject([{ clusterId: first }])
})
