import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { promisify } from 'node:util'

/**
 * A fake STS server. It responds to AssumeRole with credentials valid for an hour, and never closes idle connections.
 */
export class StsServer implements AsyncDisposable {
  isDenying = false
  requests = 0
  private readonly server: Server = createServer({ keepAliveTimeout: 0 }, (_, response) => {
    this.requests++
    if (this.isDenying) response.writeHead(403).end(DENIAL)
    else response.end(grant(new Date(Date.now() + 3_600_000)))
  })

  static async start(): Promise<StsServer> {
    const one = new StsServer()
    await new Promise<void>((resolve) => one.server.listen(0, '127.0.0.1', resolve))
    return one
  }

  get url(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`
  }

  connections(): Promise<number> {
    return promisify(this.server.getConnections.bind(this.server))()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.server.closeAllConnections()
    await this.server[Symbol.asyncDispose]()
  }
}

const DENIAL =
  '<ErrorResponse><Error><Code>AccessDenied</Code><Message>may not assume the role</Message></Error></ErrorResponse>'

function grant(expiration: Date): string {
  const keys = '<AccessKeyId>role</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>t</SessionToken>'
  const credentials = `<Credentials>${keys}<Expiration>${expiration.toISOString()}</Expiration></Credentials>`
  return `<AssumeRoleResponse><AssumeRoleResult>${credentials}</AssumeRoleResult></AssumeRoleResponse>`
}
