import { ResourceType } from '@millrace/security'
import type { Call } from './access.ts'

const PLACEHOLDER = '(hidden topic)'
/** Matches a word that could be a topic's name, without a period that ends a sentence. */
const WORD = /[\w.-]*[\w-]/g
/** Matches a name where nothing else can stand: in an object's key, a log field, or a leading partition. */
const CERTAIN_NAME = /(?<=\btopics\/)[\w.-]+(?=~)|(?<="topic":")[\w.-]+|(?<=^(?: {2})?)[\w.-]+(?=-\d+: )/gm
/** Matches the JSON fields that list topics, as names or as objects with a `name`. */
const TOPIC_LIST = /topics$|^companions$/i
/** The JSON fields whose text is never about a topic. */
const VERBATIM: ReadonlySet<string> = new Set(['url', 'key', 'state', 'type', 'level', 'group'])

/** The fields that the responses about backups share. `report` is JSON, or empty. */
interface JobResponse {
  readonly errorMessage: string | null
  readonly progress: string
  readonly report: Uint8Array
}

/**
 * Removes the topics that a principal may not describe from reports and messages. These are written for no particular
 * user, often on another node, so they are filtered on their way out.
 */
export class HiddenTopics {
  private readonly call: Pick<Call<unknown>, 'permissions' | 'deps'>
  private readonly quoted: ReadonlySet<string>
  /** The hidden topics that a report has listed. Those of a restore point need not exist in this cluster. */
  private readonly listed = new Set<string>()

  /** `quoted` is text from the request. Hiding its words would let a client test which topics exist. */
  constructor(call: Pick<Call<unknown>, 'permissions' | 'deps'>, quoted = '') {
    this.call = call
    this.quoted = new Set(quoted.match(WORD))
  }

  fromResponse<Response extends JobResponse>(response: Response): Response {
    const { errorMessage, progress, report } = response
    return {
      ...response,
      errorMessage: errorMessage && this.fromText(errorMessage),
      progress: this.fromText(progress),
      report: report.length === 0 ? report : Buffer.from(this.fromJson(new TextDecoder().decode(report))),
    }
  }

  fromText(text: string): string {
    const isHidden = (name: string): boolean =>
      (this.listed.has(name) || this.call.deps.broker.image.topicByName(name) !== null) && this.has(name)
    return text
      .replaceAll(WORD, (word) => {
        if (this.quoted.has(word) || /^[\d.]+$/.test(word)) return word
        return isHidden(word) || isHidden(word.replace(/-\d+$/, '')) ? PLACEHOLDER : word
      })
      .replaceAll(CERTAIN_NAME, (name) => (this.has(name) ? PLACEHOLDER : name))
  }

  /** Filters JSON text. If a report has `notes`, they say that it is incomplete. */
  fromJson(json: string): string {
    const filtered: unknown = JSON.parse(json, (field, value: unknown) =>
      Array.isArray(value) ? value.filter((item) => this.keeps(field, item)) : value,
    )
    return JSON.stringify(filtered, (field, value: unknown) => {
      if (field === 'notes' && Array.isArray(value) && this.listed.size > 0)
        return [...value, 'Topics that you may not describe are not listed.']
      return typeof value === 'string' && !VERBATIM.has(field) ? this.fromText(value) : value
    })
  }

  /** Filters metrics in the Prometheus text format. */
  fromMetrics(text: string): string {
    return text.replaceAll(/^.*[{,]topic="([^"]*)".*\n/gm, (line, name: string) => (this.has(name) ? '' : line))
  }

  private keeps(field: string, item: unknown): boolean {
    const { topic, name = item } = Object(item) as { readonly topic?: unknown; readonly name?: unknown }
    const subject = topic ?? (TOPIC_LIST.test(field) ? name : null)
    if (typeof subject !== 'string' || !this.has(subject)) return true
    this.listed.add(subject)
    return false
  }

  private has(name: string): boolean {
    return !this.call.permissions.canDescribe(ResourceType.TOPIC, name)
  }
}
