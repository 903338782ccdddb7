import { MemoryDisk, MemoryLogger, memoryWorld } from '@millrace/runtime'
import { describe, expect, it } from 'vitest'
import { DirectoryGenerations } from '../../src/directories/directory-generations.ts'
import type { LogDirectory } from '../../src/directories/log-directory.ts'
import { eventually, JumpingClock } from '../cluster.ts'

const PATH = '/data/directory-stamp'
const ID = 'AAAAAAAAAAAAAAAAAAAAAw'

/** A directory that several processes use, one after the other. */
class Machine {
  readonly clock = new JumpingClock()
  readonly disk = new MemoryDisk({ clock: this.clock })
  readonly log = new MemoryLogger()
  notifications = 0
  appends = 0

  constructor() {
    this.disk.mkdir('/data', () => {})
  }

  async process(): Promise<DirectoryGenerations> {
    const world = memoryWorld({ name: 'b1', disk: this.disk, clock: this.clock, log: this.log })
    const host = { world, appended: () => this.appends, advanced: () => void this.notifications++ }
    const directory = { path: '/data', directoryId: ID, failure: null } as LogDirectory
    const stamps = new DirectoryGenerations(host, [directory])
    await new Promise<void>((resolve) => stamps.read(resolve))
    stamps.start()
    return stamps
  }

  /** Writes this text into the file. */
  write(text: string): void {
    this.disk.openBlocking(PATH, 'create').appendBlocking([new TextEncoder().encode(text)])
  }

  async stampedTimes(times: number): Promise<void> {
    await eventually(() => {
      if (this.notifications !== times) throw new Error(`stamped ${this.notifications} times, not ${times}`)
    })
  }
}

const only = (stamps: DirectoryGenerations): number => {
  expect(stamps.list).toHaveLength(1)
  return stamps.list[0]?.stamp as number
}

describe('the stamp of a log directory', () => {
  it('is valid when it is on disk, and rises with each process, also if the clock was set back', async () => {
    const machine = new Machine()
    const before = await machine.process()
    expect(before.list).toEqual([])
    before.tick()
    expect(before.list).toEqual([])
    await machine.stampedTimes(1)
    const stamp = only(before)
    machine.clock.jump(-3_600_000)
    const after = await machine.process()
    expect(only(after)).toBe(stamp)
    after.tick()
    await machine.stampedTimes(2)
    expect(only(after)).toBe(stamp + 1)
  })

  it('rises once a minute while records are appended', async () => {
    const machine = new Machine()
    const stamps = await machine.process()
    stamps.tick()
    await machine.stampedTimes(1)
    machine.clock.jump(61_000)
    stamps.tick()
    machine.appends++
    machine.clock.jump(-2_000)
    stamps.tick()
    const stamp = only(stamps)
    machine.clock.jump(2_000)
    stamps.tick()
    await machine.stampedTimes(2)
    expect(only(stamps)).toBeGreaterThan(stamp)
  })

  it('rises at the end of the process for the last time', async () => {
    const machine = new Machine()
    const stamps = await machine.process()
    await new Promise<void>((resolve) => stamps.end(resolve))
    const stamp = only(stamps)
    machine.clock.jump(61_000)
    stamps.advance()
    expect(only(await machine.process())).toBe(stamp)
  })

  it('is on disk when the end is reported, even if it was being written already', async () => {
    const machine = new Machine()
    const stamps = await machine.process()
    stamps.advance()
    await new Promise<void>((resolve) => stamps.end(resolve))
    expect(machine.notifications).toBe(1)
    expect(only(await machine.process())).toBe(only(stamps))
  })

  it.each(['', '12', '12 34\n', 'x'])('does not exist if the file has %j', async (text) => {
    const machine = new Machine()
    machine.write(text)
    expect((await machine.process()).list).toEqual([])
  })
})
