import { randomBytes } from 'node:crypto'

const MAX_NOTICES = 1_000

/**
 * Stores flash messages, such as the result of a change. Each message is shown once, on the next page that the user
 * loads. URLs carry only message IDs, so a link cannot inject text into the console.
 */
export class Notices {
  private readonly messages = new Map<string, string>()

  /** Stores a message, and returns the URL `to` with the message's ID added. */
  add(message: string, to: string): string {
    const id = randomBytes(9).toString('base64url')
    this.messages.set(id, message)
    const [oldest] = this.messages.keys()
    if (this.messages.size > MAX_NOTICES && oldest !== undefined) this.messages.delete(oldest)
    return `${to}${to.includes('?') ? '&' : '?'}notice=${id}`
  }

  /** Removes and returns a message, or returns null if it is unknown or was already shown. */
  take(id: string | undefined): string | null {
    const message = this.messages.get(id ?? '') ?? null
    this.messages.delete(id ?? '')
    return message
  }
}
