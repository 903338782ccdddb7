import { isDeliveryTopic, isInternalTopic, patternCost } from '@millrace/base'
import { RE2JS, RE2JSException } from 're2js'

/** Why a pattern is invalid, as a message for the client. */
export interface PatternProblem {
  readonly problem: string
}

/** The maximum length of a pattern, in characters. Longer patterns take milliseconds to compile. */
const MAX_PATTERN = 4096
/**
 * The maximum matching cost of a pattern. A length limit alone is not enough, because a short pattern with repetition
 * can take seconds to match. A pattern that only lists topic names stays below this cost, even at {@link MAX_PATTERN}
 * characters.
 */
const MAX_COST = 5000

/**
 * The regular expression of a subscription, in RE2 syntax. It must match the whole topic name. Matching time is linear
 * in the length of the name for every pattern; backreferences and lookaround are rejected because they need
 * backtracking.
 *
 * A pattern matches internal topics only if it contains `__`, as in `\Q__consumer_offsets\E` or `__.*`. If `.*` matched
 * them too, a consumer that reads all topics would read its own commits forever. Kafka's brokers do let `.*` match
 * internal topics, whereas Kafka's classic consumers leave them out.
 */
export class TopicPattern {
  private readonly compiled: RE2JS
  private readonly includesInternal: boolean
  /** The maximum number of matching steps per character of a name. */
  readonly stepsPerCharacter: number

  private constructor(compiled: RE2JS, text: string, cost: number) {
    this.compiled = compiled
    this.includesInternal = text.replaceAll(/\\Q|\\E|\\/g, '').includes('__')
    this.stepsPerCharacter = cost
  }

  static compile(text: string, maxCost = MAX_COST): TopicPattern | PatternProblem {
    if (text.length > MAX_PATTERN)
      return { problem: `the regular expression has ${text.length} characters; at most ${MAX_PATTERN} are allowed` }
    const cost = patternCost(text)
    if (cost > maxCost)
      return { problem: 'the regular expression is too expensive; use fewer repetitions and classes of characters' }
    try {
      return new TopicPattern(RE2JS.compile(text), text, cost)
    } catch (error) {
      if (!(error instanceof RE2JSException)) throw error
      return { problem: `the regular expression ${JSON.stringify(text)} is not valid in RE2 syntax: ${error.message}` }
    }
  }

  matches(name: string): boolean {
    return (this.includesInternal || !isInternalTopic(name)) && !isDeliveryTopic(name) && this.compiled.matches(name)
  }
}
