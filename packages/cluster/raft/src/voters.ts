import type { VoterId } from '@millrace/base'

/** Returns a voter's map key. It includes the directory id, because a node that lost its disk is a different voter. */
export function voterKey(voter: VoterId): string {
  return `${voter.id}/${voter.directoryId}`
}

export function sameVoter(a: VoterId | null, b: VoterId | null): boolean {
  if (a === null || b === null) return a === b
  return a.id === b.id && a.directoryId === b.directoryId
}

export function includesVoter(voters: readonly VoterId[], voter: VoterId): boolean {
  return voters.some((other) => sameVoter(other, voter))
}

/** The size of a majority of `count` voters. */
export function majority(count: number): number {
  return Math.floor(count / 2) + 1
}

/** The largest value that a majority of `values` has reached; 0 without values. */
export function quorumValue(values: readonly number[]): number {
  if (values.length === 0) return 0
  const descending = values.toSorted((a, b) => b - a)
  return descending[majority(descending.length) - 1] as number
}

/** The result of an election: won by a majority of votes, lost if a majority can no longer be reached, or open. */
export function tally(voters: readonly VoterId[], votes: ReadonlyMap<string, boolean>): 'won' | 'lost' | 'open' {
  let granted = 0
  let refused = 0
  for (const voter of voters) {
    const vote = votes.get(voterKey(voter))
    if (vote === true) granted++
    else if (vote === false) refused++
  }
  const needed = majority(voters.length)
  if (granted >= needed) return 'won'
  return voters.length - refused < needed ? 'lost' : 'open'
}
