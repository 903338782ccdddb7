// The names of the topics that belong to a group.
import { hash } from 'node:crypto'
import { DEAD_LETTER_PREFIX, progressSource, RETRY_PREFIX } from '@millrace/base'

const MAX_GROUP_CHARACTERS = 200

/** The topic from which a group reads the records that `retry.delays` has postponed. */
export function retryTopic(group: string): string {
  return RETRY_PREFIX + (legalName(group) === group ? group : hashedName(group))
}

/** The topic in which a queue keeps its failed jobs, unless `run` has the option `deadLetter`. */
export function deadLetterTopic(group: string): string {
  // The topic of group `a.sent-back` must differ from the progress topic of group `a`.
  const isUsable = legalName(group) === group && progressSource(DEAD_LETTER_PREFIX + group) === null
  return DEAD_LETTER_PREFIX + (isUsable ? group : hashedName(group))
}

function legalName(group: string): string {
  return group.replaceAll(/[^a-zA-Z0-9._-]/g, '-').slice(0, MAX_GROUP_CHARACTERS)
}

function hashedName(group: string): string {
  return `${legalName(group)}-${hash('sha256', group).slice(0, 16)}`
}
