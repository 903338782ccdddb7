import type { Draw } from '@millrace/base'
import type { Incarnation } from '@millrace/sim-world'
import { isPoison, type Job } from './jobs.ts'
import type { QueueContext } from './context.ts'

/** One process of a member of the share group. */
export interface Worker {
  readonly incarnation: Incarnation
  /** Acknowledges the finished records, leaves the group and exits. */
  close(): void
}

/** What a worker does with a record, and how long that takes. */
export interface Verdict {
  readonly type: 'accept' | 'release' | 'reject'
  readonly workMs: number
  /** Whether the worker tries to let the lock expire. */
  readonly stalls: boolean
}

export function drawVerdict({ plan, isCalm }: QueueContext, draw: Draw, job: Job): Verdict {
  const type = isPoison(job) ? 'release' : draw.weighted({ accept: 82, release: 12, reject: 6 })
  const isLong = draw.chance(isCalm ? 1 : plan.slowPercent)
  const workMs = isLong ? draw.between(plan.lockMs / 2, plan.lockMs * 2) : draw.pick([0, 0, 0, 5, 60])
  return { type, workMs, stalls: isLong && !isCalm && draw.chance(50) }
}
