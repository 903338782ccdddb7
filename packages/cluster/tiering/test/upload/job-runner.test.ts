import { IoError, type Timers } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { createSchedule } from '@millrace/sim-world'
import { describe, expect, it } from 'vitest'
import { type Job, JobRunner, type Perform } from '../../src/index.ts'

function running() {
  const random = new SeededRandom('duties')
  const schedule = createSchedule(random)
  const incarnation = schedule.newIncarnation('broker')
  const timers: Timers = { after: (us, run) => schedule.post(us + 1, incarnation, run), endOfTurn: () => {} }
  const runner = new JobRunner({ timers, random }, 10_000_000)
  /** Adds a job that uploads endlessly. Each upload takes `takesUs`. */
  const add = (takesUs: number, error: IoError | null = null) => {
    const counts = { begun: 0 }
    const job: Job = {
      action: 'upload',
      due: () => 'upload',
      *run() {
        counts.begun++
        yield { kind: 'remove', key: 'k' }
      },
    }
    const perform: Perform = (_, done) => timers.after(takesUs, () => done(error, undefined))
    const run = runner.add(job, { perform, ended: () => {} })
    run.check()
    return Object.assign(counts, { run })
  }
  const pass = (seconds: number): void => {
    const untilUs = schedule.nowUs + seconds * 1e6
    while (schedule.step(untilUs));
    schedule.pass(untilUs)
  }
  return { add, pass }
}

const TIMED_OUT = new IoError('EAGAIN', 'k', 'timed out')

describe('uploads', () => {
  it('take turns, four at a time, and a cancelled one frees its slot', () => {
    const { add, pass } = running()
    const jobs = Array.from({ length: 6 }, () => add(1e6))
    pass(0.1)
    expect(jobs.map(({ begun }) => begun)).toEqual([1, 1, 1, 1, 0, 0])
    jobs[0]?.run.cancel()
    pass(0.1)
    expect(jobs.map(({ begun }) => begun)).toEqual([1, 1, 1, 1, 1, 0])
    pass(9.5)
    expect(jobs.map(({ begun }) => begun >= 7)).toEqual([false, true, true, true, true, true])
  })

  it('are not delayed by partitions that always time out', () => {
    const { add, pass } = running()
    for (let count = 0; count < 8; count++) add(30e6, TIMED_OUT)
    pass(61)
    const healthy = add(1e6)
    pass(9.5)
    expect(healthy.begun).toBe(10)
  })

  it('back off while they fail, and say why', () => {
    const { add, pass } = running()
    const failing = add(1, TIMED_OUT)
    pass(100)
    expect(failing.begun).toBeGreaterThan(12)
    expect(failing.begun).toBeLessThan(20)
    expect(failing.run.failure).toContain('cannot upload: timed out')
  })
})
