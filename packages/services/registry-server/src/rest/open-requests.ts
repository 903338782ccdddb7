import type { Server, ServerResponse } from 'node:http'

/** The in-flight requests of a server. */
export class OpenRequests {
  private readonly responses = new Set<ServerResponse>()
  private isEnding = false
  private ended = (): void => {}

  constructor(server: Server) {
    server.prependListener('request', (_, response: ServerResponse) => {
      this.responses.add(response)
      if (this.isEnding) response.shouldKeepAlive = false
      response.once('close', () => {
        this.responses.delete(response)
        if (this.responses.size === 0) this.ended()
      })
    })
  }

  /** Resolves when all have completed, or after this timeout. From now on, each response closes its connection. */
  async end(timeoutMs: number): Promise<void> {
    this.isEnding = true
    for (const response of this.responses) response.shouldKeepAlive = false
    if (this.responses.size === 0) return
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, timeoutMs)
      this.ended = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }
}
