import { nearestName } from '@millrace/base'
import type { ClusterSnapshot } from '@millrace/diagnostics'
import { buildUrl, messagesPath } from '../page.ts'

export interface Match {
  readonly kind: 'Topic' | 'Group' | 'Broker' | 'Subject'
  readonly name: string
  readonly address: string
}

/** The ways in which a name can match the search text, best first. */
const FITS = [
  (name: string, wanted: string): boolean => name === wanted,
  (name: string, wanted: string): boolean => name.startsWith(wanted),
  // The text matches the start of a word in the name.
  (name: string, wanted: string): boolean => WORD_STARTS.some((sign) => name.includes(`${sign}${wanted}`)),
  (name: string, wanted: string): boolean => name.includes(wanted),
] as const
const WORD_STARTS = ['-', '_', '.']

export interface Found {
  readonly matches: readonly Match[]
  /** True if no name contains the search text, so the matches are only similar names. */
  readonly isSimilar: boolean
}

/** Returns the topics, groups, brokers and subjects whose names contain the text, best match first. */
export function findMatches(snapshot: ClusterSnapshot, text: string, subjects: readonly string[] = []): Found {
  const wanted = text.trim().toLowerCase()
  const all = [
    ...allCandidates(snapshot),
    ...subjects.map((name): Match => ({ kind: 'Subject', name, address: buildUrl(['schemas', name]) })),
  ]
  if (wanted === '') return { matches: [], isSimilar: false }
  const ranked = all
    .map((match) => ({ match, rank: matchRank(match, wanted) }))
    .filter(({ rank }) => rank >= 0)
    .toSorted(
      (a, b) => a.rank - b.rank || a.match.name.length - b.match.name.length || (a.match.name < b.match.name ? -1 : 1),
    )
  if (ranked.length > 0) return { matches: ranked.map(({ match }) => match), isSimilar: false }
  const similar = nearestName(wanted, new Set(all.map(({ name }) => name)))
  return { matches: all.filter(({ name }) => name === similar), isSimilar: true }
}

/** Returns the match with exactly this name, or null if there are none or several. */
export function exactMatch({ matches, isSimilar }: Found, text: string): Match | null {
  const exact = isSimilar ? [] : matches.filter(({ name }) => name === text.trim())
  return exact.length === 1 ? (exact[0] as Match) : null
}

function matchRank({ kind, name }: Match, wanted: string): number {
  const lower = name.toLowerCase()
  // A broker can be found as `3`, as `broker 3` or by its host name.
  if (kind === 'Broker' && wanted === lower.split(',')[0]) return 0
  return FITS.findIndex((fits) => fits(lower, wanted))
}

function allCandidates({ topics, groups, brokers }: ClusterSnapshot): readonly Match[] {
  return [
    ...[...topics.keys()].map((name): Match => ({ kind: 'Topic', name, address: buildUrl(messagesPath(name)) })),
    ...[...groups.keys()].map((name): Match => ({ kind: 'Group', name, address: buildUrl(['groups', name]) })),
    ...brokers.map(({ id, host }): Match => ({
      kind: 'Broker',
      name: `broker ${id}, ${host}`,
      address: buildUrl(['brokers', String(id)]),
    })),
  ]
}
