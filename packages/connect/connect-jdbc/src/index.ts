export { jdbcSink } from './sink/jdbc-sink.ts'
export { jdbcSource } from './source/jdbc-source.ts'
