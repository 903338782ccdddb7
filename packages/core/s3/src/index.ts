export { S3Bucket } from './bucket.ts'
export { CALLER_DEADLINES, createClient, PROVIDER_CLIENT } from './client.ts'
export {
  toIoCode,
  isMissing,
  isRetriable,
  isUnauthenticated,
  isUnsupported,
  describeError,
  type S3Error,
} from './errors.ts'
export { abortUpload, incompleteUploads, MAX_PARTS, MIN_PART_BYTES, MultipartUpload } from './multipart-upload.ts'
