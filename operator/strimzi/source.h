// A part of a Strimzi resource. What is carried over is taken out of it, so that what remains can be listed.
#pragma once

#include <initializer_list>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

namespace millrace::kube_operator::strimzi {

class Source {
 public:
    // value and notes outlive the source and its parts. title stands before each note.
    Source(nlohmann::json& value, std::string title, std::vector<std::string>& notes)
        : x_value(&value), x_title(std::move(title)), x_notes(&notes) {}

    // The field of an object. One that is absent behaves like null.
    Source operator[](const std::string& name) const;
    std::vector<Source> items() const;      // of a list
    std::vector<std::string> keys() const;  // of an object

    bool exists() const;
    std::string text() const;  // of a text, a number or a boolean; otherwise empty
    nlohmann::json take() const;
    std::string take_text() const;
    // Does nothing for a field that is absent.
    void move_to(nlohmann::json& object, std::initializer_list<const char*> path) const;

    void note(std::string_view what) const;
    // Takes it out, with a note if it was there.
    void drop(std::string_view why) const;
    // A note for each field that was not taken.
    void note_the_rest() const;

 private:
    Source part(nlohmann::json* value, const std::string& step) const;

    nlohmann::json* x_value;  // null: absent
    std::string x_title;
    std::string x_path;
    std::vector<std::string>* x_notes;
};

}  // namespace millrace::kube_operator::strimzi
