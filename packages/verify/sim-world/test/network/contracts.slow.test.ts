import { peersContract, streamsContract } from '@millrace/runtime/contract'
import type { ContractCase } from '@millrace/runtime/contract'
import { describe, expect, inject, test } from 'vitest'
import { drive } from '../../src/schedule/drive.ts'
import type { SimSchedule } from '../../src/schedule/schedule.ts'
import { bench } from './bench.ts'

/**
 * Runs the contract suites in virtual time. A 1 ms timer keeps the event loop turning, because some tests count turns
 * while nothing else happens.
 */
function virtually(run: SimSchedule) {
  const heart = run.newIncarnation('heart')
  const beat = (): void => void run.post(1000, heart, beat)
  beat()
  return {
    until: async (condition: () => boolean, what: string) => {
      const end = await drive(run, { until: condition, untilUs: run.nowUs + 60_000_000 })
      if (end !== 'until') throw new Error(`still waiting for ${what}: ${end}`)
    },
    end: async () => {},
  }
}

function holdTo(what: string, cases: readonly ContractCase[]): void {
  describe(`The contract of ${what}`, () => {
    test.for(cases)('$name', async ({ run }) => {
      await expect(run()).resolves.toBeUndefined()
    })
  })
}

const at = { host: 'a', port: 0 }

for (const seed of ['one', 'two', 'three'].slice(0, inject('depth'))) {
  holdTo(
    `simulated peers, seed ${seed}`,
    peersContract(async () => {
      const { run, network } = bench(seed)
      const [acceptor, opener] = [
        network.peers('a', run.newIncarnation('a')),
        network.peers('b', run.newIncarnation('b')),
      ]
      return { acceptor, opener, at, ...virtually(run) }
    }),
  )
  holdTo(
    `simulated byte streams, seed ${seed}`,
    streamsContract(async () => {
      const { run, network } = bench(seed)
      const [acceptor, connector] = [
        network.streams('a', run.newIncarnation('a')),
        network.streams('b', run.newIncarnation('b')),
      ]
      return { acceptor, connector, at, ...virtually(run) }
    }),
  )
}

holdTo(
  'simulated peers of one process',
  peersContract(async () => {
    const { run, network } = bench()
    const peers = network.peers('a', run.newIncarnation('a'))
    return { acceptor: peers, opener: peers, at, ...virtually(run) }
  }),
)
