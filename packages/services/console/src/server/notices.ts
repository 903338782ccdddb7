import { randomBytes } from 'node:crypto'

const MOST = 1_000

/**
 * Sentences that the next page of a person shows once, such as what a change has done. An address has only their ids, so nobody can put words into the
 * console by a link.
 */
export class Notices {
  private readonly messages = new Map<string, string>()

  /** The address with the message. */
  add(message: string, to: string): string {
    const id = randomBytes(9).toString('base64url')
    this.messages.set(id, message)
    const [oldest] = this.messages.keys()
    if (this.messages.size > MOST && oldest !== undefined) this.messages.delete(oldest)
    return `${to}${to.includes('?') ? '&' : '?'}notice=${id}`
  }

  /** Null if there is none, or if it has been shown. */
  take(id: string | undefined): string | null {
    const message = this.messages.get(id ?? '') ?? null
    this.messages.delete(id ?? '')
    return message
  }
}
