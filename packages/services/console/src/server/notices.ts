import { randomBytes } from 'node:crypto'

const MAX_NOTICES = 1_000

/**
 * Flash messages: the user's next page shows them once, such as the result of a change. A URL has only their ids, so a link cannot inject text
 * into the console.
 */
export class Notices {
  private readonly messages = new Map<string, string>()

  /** The URL with the message. */
  add(message: string, to: string): string {
    const id = randomBytes(9).toString('base64url')
    this.messages.set(id, message)
    const [oldest] = this.messages.keys()
    if (this.messages.size > MAX_NOTICES && oldest !== undefined) this.messages.delete(oldest)
    return `${to}${to.includes('?') ? '&' : '?'}notice=${id}`
  }

  /** Null if there is none, or if it has been shown. */
  take(id: string | undefined): string | null {
    const message = this.messages.get(id ?? '') ?? null
    this.messages.delete(id ?? '')
    return message
  }
}
