// The order of a rolling restart, and the machines that it skips.
import { type MachineState, runsVersion } from './machine-state.ts'
import type { Machine } from './machines.ts'

export interface RestartGoal {
  /** When the interrupted restart that this one resumes began, or null for a new restart. */
  readonly sinceMs: number | null
  /** The version to upgrade to, or null if the version does not matter. */
  readonly version: string | null
}

export interface RestartSteps {
  activeController(): Promise<number | null>
  /** Restarts a machine, and returns its state once it is back. `left` includes this machine. */
  restart(machine: Machine, left: number): Promise<MachineState | null>
}

/**
 * Restarts the machines that have not reached the goal, and returns those that it skipped. Machines that are out of
 * service go first, since the others may have to wait for them. The active controller goes last, so that it moves once.
 */
export async function rollingRestart(
  states: ReadonlyMap<Machine, MachineState>,
  goal: RestartGoal,
  steps: RestartSteps,
): Promise<readonly Machine[]> {
  const untouched = new Map(states)
  let latest: MachineState | null = null
  for (;;) {
    const pending = [...untouched].filter(([, state]) => !isDone(state, goal, latest))
    if (pending.length === 0) return [...untouched.keys()]
    const activeId = (await steps.activeController()) ?? -1
    const rank = ([{ ids }, state]: [Machine, MachineState]): number => {
      if (ids.includes(activeId)) return 2
      return state.problem === null ? 1 : 0
    }
    const [machine] = pending.reduce((a, b) => (rank(b) < rank(a) ? b : a))
    latest = await steps.restart(machine, pending.length)
    untouched.delete(machine)
  }
}

function isDone(state: MachineState, { sinceMs, version }: RestartGoal, latest: MachineState | null): boolean {
  if (state.problem !== null) return false
  if (version !== null) return runsVersion(state, version)
  // If the same command now installs another build, as in the rollback of a failed upgrade, all machines need it.
  const isSameBuild = latest === null || (latest.version === state.version && latest.commit === state.commit)
  return sinceMs !== null && state.startedMs >= sinceMs && isSameBuild
}
