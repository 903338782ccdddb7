import { MemoryDisk, MemoryLogger, memoryWorld } from '@millrace/runtime'
import { describe, expect, it } from 'vitest'
import { DirectoryGenerations } from '../../src/directories/directory-generations.ts'
import type { LogDirectory } from '../../src/directories/log-directory.ts'
import { eventually, JumpingClock } from '../cluster.ts'

const PATH = '/data/directory-stamp'
const ID = 'AAAAAAAAAAAAAAAAAAAAAw'

/** A log directory that is reused across simulated restarts. */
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
    const generations = new DirectoryGenerations(host, [directory])
    await new Promise<void>((resolve) => generations.read(resolve))
    generations.start()
    return generations
  }

  /** Overwrites the generation file with this text. */
  write(text: string): void {
    this.disk.openBlocking(PATH, 'create').appendBlocking([new TextEncoder().encode(text)])
  }

  async advancedTimes(times: number): Promise<void> {
    await eventually(() => {
      if (this.notifications !== times) throw new Error(`advanced ${this.notifications} times, not ${times}`)
    })
  }
}

const only = (generations: DirectoryGenerations): number => {
  expect(generations.list).toHaveLength(1)
  return generations.list[0]?.generation as number
}

describe('the generation of a log directory', () => {
  it('is valid when it is on disk, and rises with each process, also if the clock was set back', async () => {
    const machine = new Machine()
    const before = await machine.process()
    expect(before.list).toEqual([])
    before.tick()
    expect(before.list).toEqual([])
    await machine.advancedTimes(1)
    const generation = only(before)
    machine.clock.jump(-3_600_000)
    const after = await machine.process()
    expect(only(after)).toBe(generation)
    after.tick()
    await machine.advancedTimes(2)
    expect(only(after)).toBe(generation + 1)
  })

  it('rises once a minute while records are appended', async () => {
    const machine = new Machine()
    const generations = await machine.process()
    generations.tick()
    await machine.advancedTimes(1)
    machine.clock.jump(61_000)
    generations.tick()
    machine.appends++
    machine.clock.jump(-2_000)
    generations.tick()
    const generation = only(generations)
    machine.clock.jump(2_000)
    generations.tick()
    await machine.advancedTimes(2)
    expect(only(generations)).toBeGreaterThan(generation)
  })

  it('rises at the end of the process for the last time', async () => {
    const machine = new Machine()
    const generations = await machine.process()
    await new Promise<void>((resolve) => generations.end(resolve))
    const generation = only(generations)
    machine.clock.jump(61_000)
    generations.advance()
    expect(only(await machine.process())).toBe(generation)
  })

  it('is on disk when the end is reported, even if it was being written already', async () => {
    const machine = new Machine()
    const generations = await machine.process()
    generations.advance()
    await new Promise<void>((resolve) => generations.end(resolve))
    expect(machine.notifications).toBe(1)
    expect(only(await machine.process())).toBe(only(generations))
  })

  it.each(['', '12', '12 34\n', 'x'])('does not exist if the file has %j', async (text) => {
    const machine = new Machine()
    machine.write(text)
    expect((await machine.process()).list).toEqual([])
  })
})
