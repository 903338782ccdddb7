import { expect, it } from 'vitest'
import type { MachineState } from '../../src/restart/machine-state.ts'
import { selectMachines } from '../../src/restart/machines.ts'
import { checkDistinct, commandFor } from '../../src/restart/restart-command.ts'
import { type RestartGoal, rollingRestart } from '../../src/restart/rolling-restart.ts'

const RUNNING: MachineState = { problem: null, startedMs: 0, version: '0.2.0', commit: 'a' }
const machine = (id: number, host = 'host') => ({ id, host, ids: [id] })

it.each<[string, Partial<RestartGoal>, Record<number, Partial<MachineState>>, number[]]>([
  ['restarts the active controller last', {}, {}, [2, 3, 1]],
  ['begins with a node that is down', {}, { 3: { problem: 'down' } }, [3, 2, 1]],
  ['resumes after the nodes that have restarted', { sinceMs: 5 }, { 2: { startedMs: 6 } }, [3, 1]],
  ['repeats a node that did not recover', { sinceMs: 5 }, { 2: { startedMs: 6, problem: 'fenced' } }, [2, 3, 1]],
  ['repeats a node if the build has changed since', { sinceMs: 5 }, { 2: { startedMs: 6, commit: 'b' } }, [3, 2, 1]],
  ['skips upgraded nodes', { version: '0.3' }, { 2: { version: '0.3.1' }, 3: { version: '0.30.0' } }, [3, 1]],
  ['upgrades the active controller last', { version: '0.4' }, { 1: { version: '0.3.0' } }, [2, 3, 1]],
])('a rolling restart %s', async (_, goal, changes, expected) => {
  const states = new Map([1, 2, 3].map((id) => [machine(id), { ...RUNNING, ...changes[id] }]))
  const order: number[] = []
  const restart = ({ id }: { id: number }): Promise<MachineState> => {
    order.push(id)
    return Promise.resolve(RUNNING)
  }
  const steps = { activeController: () => Promise.resolve(1), restart }
  await rollingRestart(states, { sinceMs: null, version: null, ...goal }, steps)
  expect(order).toEqual(expected)
})

it('treats the nodes of --nodes as one machine', () => {
  const nodes = [1, 2, 1001, 1002].map((id) => ({ id, host: 'host', rack: 'a', broker: 'active' as const }))
  expect(selectMachines(nodes, [1001])).toEqual([{ id: 1, host: 'host', ids: [1, 1001] }])
})

it('rejects a command that does not tell the machines apart, and a host that is not a name', () => {
  expect(commandFor('restart {host} n{id}', machine(2, 'b.example'))).toBe('restart b.example n2')
  expect(() => checkDistinct('restart {host}', [machine(1), machine(2)])).toThrow('the same for several nodes')
  for (const host of ['a b', '-a', '']) expect(() => commandFor('{host}', machine(1, host))).toThrow('not a host name')
})
