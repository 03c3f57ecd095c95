#include "server/http/certificate.hpp"

#include "server/common/places.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <ctime>
#include <filesystem>
#include <system_error>

namespace starling::cli {
namespace {

using OwnedX509 = std::unique_ptr<X509, decltype(&X509_free)>;
using OwnedBio = std::unique_ptr<BIO, decltype(&BIO_free)>;

constexpr int certificate_days = 3650;

OwnedBio reader_of_pem(const std::string& text) {
    return {BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free};
}

// `write` puts PEM text into a BIO and returns 1.
template <class Write>
Result<void> write_pem(const std::string& path, Write write) {
    const OwnedBio buffer(BIO_new(BIO_s_mem()), BIO_free);
    if (!buffer || write(buffer.get()) != 1) {
        return failure(ErrorCode::failed, "system_failed",
                       fmt::format("OpenSSL cannot make {}: {}", path, take_tls_error()));
    }
    std::string text(BIO_ctrl_pending(buffer.get()), '\0');
    BIO_read(buffer.get(), text.data(), static_cast<int>(text.size()));
    return write_text(path, text);
}

Result<void> make_tls_key(const std::string& path) {
    const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
        EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"), EVP_PKEY_free);
    return write_pem(path, [&](BIO* out) {
        if (!key) return 0;
        return PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
    });
}

bool is_ip_address(const std::string& host) {
    ASN1_OCTET_STRING* bytes = a2i_IPADDRESS(host.c_str());
    const bool is_valid = bytes != nullptr;
    ASN1_OCTET_STRING_free(bytes);
    return is_valid;
}

bool add_x509_extension(X509* certificate, int kind, const std::string& value) {
    X509V3_CTX context{};
    X509V3_set_ctx(&context, certificate, certificate, nullptr, nullptr, 0);
    X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str());
    const bool is_added = extension != nullptr && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return is_added;
}

// The subject differs between nodes, so that one file of trusted certificates can hold them all.
bool sign_for_host(X509* made, EVP_PKEY* key, const std::string& host) {
    const std::string subject = "Starling " + pin_of_key(key);
    const std::string names =
        (is_ip_address(host) ? "IP:" : "DNS:") + host + ",DNS:localhost,IP:127.0.0.1,IP:::1";
    X509_NAME* name = X509_get_subject_name(made);
    return X509_set_version(made, X509_VERSION_3) == 1 &&
           ASN1_INTEGER_set_int64(X509_get_serialNumber(made), std::time(nullptr)) == 1 &&
           X509_time_adj_ex(X509_getm_notBefore(made), -1, 0, nullptr) != nullptr &&
           X509_time_adj_ex(X509_getm_notAfter(made), certificate_days, 0, nullptr) != nullptr &&
           X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC,
                                      reinterpret_cast<const unsigned char*>(subject.c_str()), -1,
                                      -1, 0) == 1 &&
           X509_set_issuer_name(made, name) == 1 && X509_set_pubkey(made, key) == 1 &&
           add_x509_extension(made, NID_basic_constraints, "critical,CA:FALSE") &&
           add_x509_extension(made, NID_ext_key_usage, "serverAuth") &&
           add_x509_extension(made, NID_subject_key_identifier, "hash") &&
           add_x509_extension(made, NID_subject_alt_name, names) &&
           X509_sign(made, key, EVP_sha256()) > 0;
}

bool names_host(X509* certificate, const std::string& host) {
    if (is_ip_address(host)) return X509_check_ip_asc(certificate, host.c_str(), 0) == 1;
    return X509_check_host(certificate, host.c_str(), host.size(), 0, nullptr) == 1;
}

bool certificate_fits(const std::string& path, const EVP_PKEY* key, const std::string& host) {
    constexpr std::time_t renewed_before = 30L * 24 * 3600;
    const std::string text = read_text(path).value_or("");
    const OwnedX509 found(PEM_read_bio_X509(reader_of_pem(text).get(), nullptr, nullptr, nullptr),
                          X509_free);
    if (!found || X509_check_private_key(found.get(), key) != 1) return false;
    std::time_t soon = std::time(nullptr) + renewed_before;
    if (X509_cmp_time(X509_get0_notAfter(found.get()), &soon) <= 0) return false;
    return names_host(found.get(), host);
}

std::uint64_t unix_seconds_of(const ASN1_TIME* time) {
    std::tm parts{};
    if (ASN1_TIME_to_tm(time, &parts) != 1) return 0;
    return static_cast<std::uint64_t>(std::max<std::time_t>(0, ::timegm(&parts)));
}

}  // namespace

Result<ServerCertificate> ServerCertificate::with_key(const std::string& key_file) {
    const auto text = read_text(key_file);
    if (!text) return tl::unexpected(text.error());
    auto context = make_tls_context(TlsRole::server);
    if (!context) return tl::unexpected(context.error());
    ServerCertificate made;
    made.context_ = std::move(*context);
    const auto no_passphrase = [](char*, int, int, void*) { return -1; };
    made.key_.reset(
        PEM_read_bio_PrivateKey(reader_of_pem(*text).get(), nullptr, no_passphrase, nullptr),
        EVP_PKEY_free);
    if (made.key_) return made;
    return failure(ErrorCode::failed, "file_unreadable",
                   printable(key_file) + " does not contain a private key without a passphrase",
                   "use a key in PEM format without a passphrase");
}

Result<ServerCertificate> ServerCertificate::own(const std::string& directory) {
    namespace fs = std::filesystem;
    const std::string key_file = directory + "/api.key";
    std::error_code ignored;
    if (!fs::exists(key_file, ignored)) {
        const auto written =
            make_private_directories(directory).and_then([&] { return make_tls_key(key_file); });
        if (!written) return tl::unexpected(written.error());
    }
    auto made = with_key(key_file);
    if (!made) return made;
    if ((fs::status(key_file, ignored).permissions() & fs::perms::others_all) != fs::perms::none) {
        return failure(ErrorCode::invalid, "key_open",
                       "other users have access to the key " + printable(key_file),
                       "chmod 600 " + shell_word(key_file));
    }
    made->own_file_ = directory + "/api.crt";
    return made;
}

Result<ServerCertificate> ServerCertificate::given(const std::string& chain_file,
                                                   const std::string& key_file) {
    auto made = with_key(key_file);
    if (!made) return made;
    if (const auto text = read_text(chain_file); !text) return tl::unexpected(text.error());
    if (const auto used = made->use_chain(chain_file); !used) return tl::unexpected(used.error());
    return made;
}

Result<void> ServerCertificate::use_chain(const std::string& chain_file) {
    static_cast<void>(take_tls_error());
    if (SSL_CTX_use_certificate_chain_file(context_.get(), chain_file.c_str()) != 1) {
        return failure(ErrorCode::failed, "file_unreadable",
                       fmt::format("{} does not contain a usable certificate: {}",
                                   printable(chain_file), take_tls_error()),
                       "use PEM format, with the node's certificate before any intermediate ones");
    }
    if (SSL_CTX_use_PrivateKey(context_.get(), key_.get()) == 1 &&
        SSL_CTX_check_private_key(context_.get()) == 1) {
        return {};
    }
    return failure(ErrorCode::failed, "file_unreadable",
                   "the certificate in " + printable(chain_file) + " belongs to another key",
                   "pass its key with --tls-key");
}

Result<void> ServerCertificate::certify(const std::string& host) {
    if (own_file_.empty()) return {};
    if (certificate_fits(own_file_, key_.get(), host)) return use_chain(own_file_);
    const OwnedX509 made(X509_new(), X509_free);
    const auto written = write_pem(own_file_, [&](BIO* out) {
        const bool is_signed = made && sign_for_host(made.get(), key_.get(), host);
        return is_signed ? PEM_write_bio_X509(out, made.get()) : 0;
    });
    return written ? use_chain(own_file_) : written;
}

std::uint64_t ServerCertificate::valid_from() const {
    return unix_seconds_of(X509_get0_notBefore(SSL_CTX_get0_certificate(context_.get())));
}

std::uint64_t ServerCertificate::expiry() const {
    return unix_seconds_of(X509_get0_notAfter(SSL_CTX_get0_certificate(context_.get())));
}

bool ServerCertificate::names(const std::string& host) const {
    return names_host(SSL_CTX_get0_certificate(context_.get()), host);
}

bool ServerCertificate::is_from_authority() const {
    return X509_self_signed(SSL_CTX_get0_certificate(context_.get()), 0) == 0;
}

}  // namespace starling::cli
