export { createAgent, type HttpAgent, tlsConnectOptions } from './agent.ts'
export { basicAuthorization, type HttpRequest, httpRequest, type HttpResponse } from './request.ts'
