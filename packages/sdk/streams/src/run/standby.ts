import { setTimeout as sleep } from 'node:timers/promises'
import { beginsOf } from './lives.ts'
import { readLogs } from './logs.ts'
import { committedState } from './progress.ts'
import { restore } from './restore.ts'
import type { State } from './state.ts'
import { openTaskState, type TaskStateParts } from './task-state.ts'

export interface StandbyParts extends Omit<TaskStateParts, 'signal'> {
  /** Called once the standby has caught up with the changelogs. */
  readonly completed: () => void
}

/** How far a standby may lag: it polls for new records at this interval. */
const INTERVAL_MS = 2_000
const RETRY_MS = 1_000

/** A standby replica of the state of a task that another worker runs. It follows the changelogs. */
export class Standby {
  /** How many changelog records the standby lags behind. */
  recordsToRestore = 0
  /** How many changes the standby has applied. */
  changes = 0
  readonly id: string
  private readonly parts: StandbyParts
  private readonly ending = new AbortController()
  private readonly ended: Promise<void>

  constructor(parts: StandbyParts) {
    this.parts = parts
    this.id = parts.id
    this.ended = this.run()
  }

  /** Never rejects. */
  stop(): Promise<void> {
    this.ending.abort()
    return this.ended
  }

  private async run(): Promise<void> {
    const { signal } = this.ending
    while (!signal.aborted)
      try {
        await this.follow()
      } catch (error) {
        if (signal.aborted) return
        this.parts.settings.log.warn({ task: this.id, error }, 'cannot update the standby replica')
        await this.pause(RETRY_MS)
      }
  }

  private async follow(): Promise<void> {
    const { signal } = this.ending
    await using opened = await openTaskState({ ...this.parts, signal })
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      await this.catchUp(opened.state)
      if (isFirst) this.parts.completed()
      await this.pause(INTERVAL_MS)
    }
  }

  private async catchUp(state: State): Promise<void> {
    const { client, topology, part, partition, settings } = this.parts
    const committed = await client.admin.groups.offsets(topology.name)
    const task = { client, topology, part, partition, state, logs: await readLogs(client, this.parts) }
    await restore({
      ...task,
      begins: beginsOf({ ...task, position: state.position, ...committedState(part, partition, committed) }),
      // A table must not be ahead of the task that may resume here.
      offsets: new Map(
        committed.filter((one) => one.partition === partition).map(({ topic, offset }) => [topic, offset]),
      ),
      isTransactional: settings.guarantee === 'exactlyOnce',
      signal: this.ending.signal,
      progress: (left) => {
        this.recordsToRestore = left
        this.changes = state.changes
      },
    })
  }

  private pause(ms: number): Promise<void> {
    return sleep(ms, undefined, { signal: this.ending.signal }).catch(() => undefined)
  }
}
