import type { TestContext } from 'vitest'
import type { Site, SiteOptions } from './site.ts'

/** An executable version of a procedure from the manual. */
export interface Procedure {
  /** The goal of the procedure. */
  readonly name: string
  readonly site?: Omit<SiteOptions, 'cut'>
  /** Whether the procedure may reuse the previous procedure's cluster instead of starting a new one. */
  readonly follows?: true
  readonly run: (site: Site, context: Pick<TestContext, 'skip'>) => Promise<void>
}

export const idsOf = (nodes: readonly { readonly id: number }[]): number[] =>
  nodes.map(({ id }) => id).toSorted((a, b) => a - b)

export const voters = async (site: Site): Promise<number[]> => idsOf((await site.client.admin.quorum.describe()).voters)
