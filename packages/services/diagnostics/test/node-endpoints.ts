import { once } from 'node:events'
import { get as getHttp, type IncomingMessage } from 'node:http'
import { get as getHttps } from 'node:https'
import { text } from 'node:stream/consumers'
import type { TestCluster } from '@millrace/testing'
import type { NodeEndpoints } from '../src/index.ts'

/**
 * Returns a client for a test cluster's HTTP endpoints. Over HTTPS, it uses the credentials in `cluster.connection`.
 */
export function nodeEndpoints({ http, ca, connection: { sasl } }: TestCluster): NodeEndpoints {
  const auth = sasl && 'username' in sasl ? `${sasl.username}:${String(sasl.password)}` : null
  return {
    get: async (node, path) => {
      const url = `${http[node - 1]}${path}`
      const request = ca === null ? getHttp(url) : getHttps(url, { ca, auth })
      const [response] = (await once(request, 'response')) as [IncomingMessage]
      const body = await text(response)
      if (response.statusCode !== 200) throw new Error(`${url} answered ${response.statusCode}`)
      return body
    },
  }
}
