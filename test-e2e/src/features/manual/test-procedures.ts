// Tests procedures of the guides in docs/operate on a cluster that is written to and read from.
import { afterAll, describe, expect, inject, it } from 'vitest'
import type { Procedure } from './procedure.ts'
import { RecordLoad } from './record-load.ts'
import { Site } from './site.ts'

/**
 * Postpones the coordinator's transaction timeout check. The check rewrites open transactions to the log, which would
 * undo a procedure's attempt to create a hanging transaction.
 */
const SETTINGS = ['transaction.abort.timed.out.transaction.cleanup.interval.ms=3600000']

const UNDISTURBED = ['undisturbed', false] as const
const REPEATED = ['interrupted and repeated', true] as const

/**
 * Defines a test for each procedure, in which every step is interrupted and then repeated. In a deep test run
 * (`inject('depth') > 1`), each procedure gets a new cluster and is also tested without interruptions.
 */
export function testProcedures(procedures: readonly Procedure[]): void {
  const isDeep = inject('depth') > 1
  let site: Site | undefined
  let load: RecordLoad | undefined
  /** The last procedure that passed, leaving `site` reusable. */
  let passed: Procedure | undefined

  const close = async (): Promise<void> => {
    await load?.close()
    await site?.close()
  }

  afterAll(close)

  describe.each(procedures)('$name', (procedure) => {
    it.for(isDeep ? [UNDISTURBED, REPEATED] : [REPEATED])('%s', async ([, cut], context) => {
      const follows = !isDeep && procedure.follows === true && passed === procedures[procedures.indexOf(procedure) - 1]
      passed = undefined
      if (follows && site !== undefined) await site.allVote()
      else {
        await close()
        site = await Site.open({ ...procedure.site, settings: () => SETTINGS, cut })
        load = new RecordLoad(site)
        site.load = load
        await load.start()
      }
      await procedure.run(site, context)
      expect(await load?.lost()).toEqual([])
      passed = procedure
    })
  })
}
