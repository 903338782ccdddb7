export { HAS_SERVERS, startServer, WITHOUT_SERVERS } from './server.ts'
export { TEST_CACHE } from './scripts.ts'
export type { TestServer } from './test-server.ts'
export { openssl, TestCa, type TestCertificate } from './certificates.ts'
