import { setTimeout as sleep } from 'node:timers/promises'
import { pluralize } from '@millrace/base'
import type { Admin } from '@millrace/client'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { note, print, printJson } from '../../output.ts'

/** The command stops waiting for the handovers when none has completed for this long. */
const STALL_MS = 10_000
const POLL_MS = 250

/** Demotes the brokers of one machine, and waits until they have handed over their leaderships. */
export async function demote(ids: readonly number[], options: ClusterOptions): Promise<void> {
  await withClient(options, async ({ admin }) => {
    await admin.health.demote(ids)
    const partitions = await awaitHandovers(admin, ids)
    for (const broker of ids) {
      const leaders = partitions.filter(({ leader }) => leader === broker).length
      const inSync = partitions.filter(({ isr }) => isr.includes(broker)).length
      if (options.json === true) printJson({ broker, demoted: true, leaders, inSync })
      else
        print(
          `Broker ${broker} is demoted. It leads ${pluralize(leaders, 'partition')}, and remains in ${pluralize(inSync, 'ISR')}.\n`,
        )
    }
    if (options.json !== true) print(`To lift the demotion: millrace cluster promote ${ids.join(' ')}\n`)
  })
}

/** Lifts the demotion of brokers. */
export async function promote(ids: readonly number[], options: ClusterOptions): Promise<void> {
  await withClient(options, async ({ admin }) => {
    const before = await admin.health.describe()
    await admin.health.promote(ids)
    for (const broker of ids) {
      const { demotion = null, suspect = false } = before?.brokers.find(({ id }) => id === broker) ?? {}
      if (options.json === true) printJson({ broker, demoted: false, wasDemoted: demotion !== null })
      else if (demotion === null) print(`Broker ${broker} is not demoted.\n`)
      else print(`Broker ${broker} is promoted. It rejoins its ISRs, and then gets its leaderships back.\n`)
      if (suspect) note(`Broker ${broker} is still slow, so the controller may demote it again.`)
    }
  })
}

interface Leadership {
  readonly leader: number
  readonly isr: readonly number[]
}

/** Waits until the brokers lead nothing that another broker can lead, and returns all partitions. */
async function awaitHandovers(admin: Admin, ids: readonly number[]): Promise<readonly Leadership[]> {
  const canMove = ({ leader, isr }: Leadership): boolean => ids.includes(leader) && isr.some((id) => !ids.includes(id))
  let fewest = Infinity
  let deadlineMs = Infinity
  for (;;) {
    await sleep(POLL_MS)
    const partitions = (await admin.listTopics()).flatMap((topic) => topic.partitions)
    const left = partitions.filter(canMove).length
    if (left === 0) return partitions
    if (left < fewest) {
      fewest = left
      deadlineMs = performance.now() + STALL_MS
      note(`Handing over ${pluralize(left, 'leadership')}.`)
    } else if (performance.now() >= deadlineMs) {
      note('The handover continues in the background. To follow it: millrace cluster describe')
      return partitions
    }
  }
}
