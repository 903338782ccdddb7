import { SeededRandom } from '@millrace/runtime'
import { describe, expect, test } from 'vitest'
import { FaultRunner, type FaultRunnerDeps } from '../../src/run/fault-runner.ts'
import type { PlannedFault } from '../../src/run/schedule.ts'
import type { ChaosNode, Environment } from '../../src/types.ts'

/** A fake environment that records the calls made to it. */
class RecordingMachines implements Environment {
  readonly name = 'processes'
  readonly bootstrap = []
  readonly done: string[] = []
  readonly nodes = [1, 2, 3].map((id) => this.node(id))
  /** The step that fails. */
  failing = ''
  /** The packets that any network fault hits. */
  packets: Record<string, number> = {}
  private linkState: Parameters<Environment['links']>[0] = {}

  whyUnsupported(): null {
    return null
  }

  links(state: Parameters<Environment['links']>[0]): Promise<void> {
    for (const [key, count] of Object.entries(this.packets)) this.linkState.onPackets?.(key, count)
    this.linkState = state
    return this.note(`links ${JSON.stringify(state)}`)
  }

  close(): Promise<void> {
    return this.note('close')
  }

  private async note(what: string): Promise<void> {
    this.done.push(what)
    if (what === this.failing) throw new Error(`cannot ${what}`)
  }

  private node(id: number): ChaosNode {
    const step = (name: string) => (): Promise<void> => this.note(`${name} ${id}`)
    return {
      id,
      running: true,
      start: step('start'),
      kill: step('kill'),
      stop: step('stop'),
      pause: step('pause'),
      resume: step('resume'),
      cutPower: step('cut power of'),
      wipe: step('wipe'),
      fillDisk: (full) => this.note(`${full ? 'fill' : 'empty'} ${id}`),
      hangDisk: (hangs) => this.note(`${hangs ? 'hang' : 'release'} ${id}`),
      delayDisk: (delayMs) => this.note(`delay ${id} ${delayMs}`),
      shiftClock: (byMs) => this.note(`clock ${id} ${byMs}`),
      rot: () => this.note(`rot ${id}`).then(() => 1),
      damage: () => this.note(`damage ${id}`).then(() => ['a.log']),
    }
  }
}

/** Brokers of which those with these IDs never respond. */
function brokersOf(silent: readonly number[]): FaultRunnerDeps['brokers'] {
  const silence = async (id: number) => (silent.includes(id) ? `broker ${id} did not respond` : null)
  return { ids: [1, 2, 3], silence, symptom: async () => null, outage: silence }
}

function runnerOf(machines: Environment, more: Partial<FaultRunnerDeps> = {}) {
  let operations = 0
  const problems: string[] = []
  const runner = new FaultRunner({
    environment: machines,
    nowUs: () => Math.round(performance.now() * 1_000),
    workload: {
      workers: machines.nodes,
      get progress() {
        return (operations += 10)
      },
    },
    inSync: () => Promise.resolve(null),
    onProblem: (message) => problems.push(message),
    signal: new AbortController().signal,
    random: new SeededRandom('1'),
    brokers: brokersOf([]),
    ...more,
  })
  return { runner, problems }
}

const fault = (
  kind: PlannedFault['kind'],
  nodes: readonly number[],
  more: Partial<PlannedFault> = {},
): PlannedFault => ({
  kind,
  nodes,
  fromMs: 0,
  forMs: 20,
  ...more,
})

/** Returns the outages that a run records if it controls only the first `nodes` brokers. */
async function outagesOf(down: number[], nodes: number) {
  const ending = new AbortController()
  const machines = new RecordingMachines()
  machines.nodes.splice(nodes)
  const { runner } = runnerOf(machines, { brokers: brokersOf(down), signal: ending.signal })
  const watching = runner.watchOutages([1, 2])
  setTimeout(() => ending.abort(), 750)
  await watching
  return runner.records
}

test('an outage is the fault of the user only if the user has announced it', async () => {
  expect(await outagesOf([2, 3], 0)).toMatchObject([
    { kind: 'outage', detail: 'broker 2', cause: 'user', majority: false },
    { kind: 'outage', detail: 'broker 3', cause: 'unknown', majority: false },
  ])
})

test('the brokers without a container are watched, and count towards the majority', async () => {
  expect(await outagesOf([3], 2)).toMatchObject([{ detail: 'broker 3', cause: 'unknown', majority: true }])
  expect(await outagesOf([3], 3)).toEqual([])
})

describe('a fault', () => {
  test.each<[PlannedFault, readonly string[]]>([
    [fault('kill', [2]), ['kill 2', 'start 2']],
    [fault('pause', [1, 3]), ['pause 1', 'pause 3', 'resume 1', 'resume 3']],
    [fault('full-disk', [1]), ['fill 1', 'empty 1']],
    [fault('hanging-disk', [3]), ['hang 3', 'release 3']],
    [fault('bit-rot', [1, 2]), ['rot 1', 'rot 2']],
    [fault('damaged-files', [1]), ['kill 1', 'damage 1', 'start 1']],
    [fault('wiped-node', [1]), ['kill 1', 'wipe 1', 'start 1']],
    [fault('power-cut', [1]), ['cut power of 1', 'start 1']],
    [fault('rolling-restart', [2, 1, 3]), ['stop 2', 'start 2', 'stop 1', 'start 1', 'stop 3', 'start 3']],
    [fault('clock-jump', [1], { byMs: -7 }), ['clock 1 -7', 'clock 1 7']],
    [fault('slow-links', [], { network: { delayMs: 5 } }), ['links {"delayMs":5}', 'links {}']],
    [fault('slow-disk', [2]), ['delay 2 300', 'delay 2 0']],
    [fault('stalling-disk', [2]), ['delay 2 3000', 'delay 2 0']],
    [fault('repeated-pauses', [2], { forMs: 3_010 }), ['pause 2', 'resume 2', 'pause 2', 'resume 2']],
    [fault('slow-node-link', [2]), ['links {"delayTo":2,"delayMs":300}', 'links {}']],
    [fault('flapping-link', [2]), ['links {"unplugged":[2]}', 'links {}']],
    [fault('vanished-node', [2]), ['links {"unplugged":[2]}', 'pause 2', 'links {}', 'resume 2']],
  ])('begins and ends: %j', async (planned, done) => {
    const machines = new RecordingMachines()
    const { runner, problems } = runnerOf(machines)
    await runner.run({ faults: [planned], lengthMs: 30 })
    expect(machines.done).toEqual(done)
    expect(runner.records).toMatchObject([{ kind: planned.kind, succeeded: 10 }])
    expect(runner.present).toEqual([])
    expect(problems).toEqual([])
  })

  test.each<[PlannedFault, string | null]>([
    [fault('kill', [2]), 'broker 2 did not respond'],
    [fault('kill', [1]), null],
    [fault('pause', [1, 2]), null],
    [fault('slow-disk', [2]), null],
    [fault('damaged-files', [1]), 'files changed: 1'],
    [fault('cut-one-way', [], { network: { cut: [{ from: 1, to: 2 }] } }), 'packets dropped: 7'],
    [fault('cut-one-way', [], { network: { cut: [{ from: 2, to: 1 }] } }), null],
    [fault('kill', [], { workers: [0] }), 'the signal reached a running worker'],
    [fault('custom', [], { name: 'x', inject: async () => true }), 'the fault reported its effect'],
    [fault('custom', [], { name: 'x', inject: async () => false }), null],
  ])('counts only if its effect was observed: %j', async (planned, observed) => {
    const machines = new RecordingMachines()
    machines.packets = { '1>2': 7, '2>1': 0 }
    const { runner } = runnerOf(machines, { brokers: brokersOf([2]) })
    await runner.run({ faults: [planned], lengthMs: 0 })
    expect(runner.records).toMatchObject([{ observed }])
  })

  test('ends at once when the run ends, and nothing new begins', async () => {
    const machines = new RecordingMachines()
    const ending = new AbortController()
    const { runner } = runnerOf(machines, { signal: ending.signal })
    const running = runner.run({
      faults: [fault('pause', [1], { forMs: 60_000 }), fault('kill', [2], { fromMs: 50_000 })],
      lengthMs: 70_000,
    })
    await expect.poll(() => runner.present).toEqual([{ kind: 'pause', detail: 'node 1' }])
    ending.abort()
    await running
    expect(machines.done).toEqual(['pause 1', 'resume 1'])
  })

  test('that cannot be caused ends all the same, and is reported', async () => {
    const machines = new RecordingMachines()
    machines.failing = 'wipe 2'
    const { runner, problems } = runnerOf(machines)
    await runner.run({ faults: [fault('wiped-node', [2])], lengthMs: 0 })
    expect(machines.done).toEqual(['kill 2', 'wipe 2', 'start 2'])
    expect(problems).toEqual(['wiped-node, node 2: cannot wipe 2'])
  })

  test('of the network shares its state with others that are active', async () => {
    const machines = new RecordingMachines()
    const { runner } = runnerOf(machines)
    const cut = [
      { from: 1, to: 2 },
      { from: 2, to: 1 },
      { from: 3, to: 1 },
    ]
    const faults = [
      fault('slow-links', [], { forMs: 200, network: { delayMs: 5 } }),
      fault('cut-one-way', [], { fromMs: 50, forMs: 50, network: { cut } }),
    ]
    await runner.run({ faults, lengthMs: 0 })
    const both = JSON.stringify({ cut, delayMs: 5 })
    expect(machines.done).toEqual(['links {"delayMs":5}', `links ${both}`, 'links {"delayMs":5}', 'links {}'])
    expect(runner.records.map(({ detail }) => detail)).toEqual(['1 ↔ 2, 3 → 1', 'all links, 5 ms'])
  })

  test('leaves no majority if an overlapping fault takes down a second of three nodes', async () => {
    const { runner } = runnerOf(new RecordingMachines())
    const faults = [
      fault('pause', [1], { forMs: 150 }),
      fault('kill', [2], { fromMs: 50 }),
      fault('kill', [1], { fromMs: 250 }),
    ]
    await runner.run({ faults, lengthMs: 0 })
    expect(runner.records.map(({ kind, majority }) => [kind, majority])).toEqual([
      ['kill', false],
      ['pause', false],
      ['kill', true],
    ])
  })
})
